package tokens

import (
	"crypto/sha256"
	"encoding/base64"
	"maps"
	"slices"
	"sync"

	"github.com/gracchus-mq/gracchus/security/scram"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// store caches all delegation tokens. It is safe for concurrent use.
type store struct {
	secret string

	mu   sync.RWMutex
	byID map[string]*entry
	// byHMAC has the tokens by the SHA-256 hashes of their HMACs. With the HMACs themselves as keys, the duration of a look-up
	// could reveal something about them.
	byHMAC map[[sha256.Size]byte]*entry
}

// entry is one version of a token. It is immutable, except that its credentials are computed later.
type entry struct {
	Token
	changed     int64 // the id of the ZooKeeper transaction that wrote this version, or 0 if it is unknown; later ones are higher
	credentials *credentials
}

// credentials has a token's credential for each SCRAM mechanism. Computing one takes a while, so it is done only at the
// first authentication with that mechanism.
type credentials [len(scram.Mechanisms)]struct {
	once       sync.Once
	credential scram.Credential
	err        error
}

func newStore(secret string) *store {
	return &store{secret: secret, byID: map[string]*entry{}, byHMAC: map[[sha256.Size]byte]*entry{}}
}

func (s *store) newEntry(t zkmeta.DelegationToken, changed int64) *entry {
	return &entry{Token: Token{DelegationToken: t, HMAC: hmacOf(t.ID, s.secret)}, changed: changed, credentials: new(credentials)}
}

// put adds or replaces a token, unless the store has a newer version of it.
func (s *store) put(t zkmeta.DelegationToken, changed int64) {
	const mayAdd = true
	s.set(t, changed, mayAdd)
}

// update is like put, but adds no token. A token that was removed in the meantime must not come back.
func (s *store) update(t zkmeta.DelegationToken, changed int64) {
	const mayAdd = false
	s.set(t, changed, mayAdd)
}

func (s *store) set(t zkmeta.DelegationToken, changed int64, mayAdd bool) {
	e := s.newEntry(t, changed)
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.byID[t.ID]
	switch {
	case old == nil && !mayAdd:
		return
	case old != nil && old.changed > changed:
		return
	case old != nil:
		e.credentials = old.credentials // they depend only on the HMAC, which is the same for the same id
	}
	s.byID[t.ID] = e
	s.byHMAC[sha256.Sum256(e.HMAC)] = e
}

func (s *store) remove(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.byID[id]; e != nil {
		delete(s.byHMAC, sha256.Sum256(e.HMAC))
		delete(s.byID, id)
	}
}

func (s *store) find(id string) (*entry, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	e, found := s.byID[id]
	return e, found
}

func (s *store) findByHMAC(hmac []byte) (*entry, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	e, found := s.byHMAC[sha256.Sum256(hmac)]
	return e, found
}

func (s *store) size() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.byID)
}

func (s *store) all() []*entry {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Collect(maps.Values(s.byID))
}

// credential returns the SCRAM credential against which a client's proof is checked. Its password is the token's HMAC in
// base64.
func (e *entry) credential(m scram.Mechanism) (scram.Credential, error) {
	c := &e.credentials[m-1] // mechanisms are numbered from 1
	c.once.Do(func() {
		c.credential, c.err = scram.NewCredential(m, base64.StdEncoding.EncodeToString(e.HMAC), scram.MinIterations)
	})
	return c.credential, c.err
}
