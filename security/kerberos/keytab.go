package kerberos

import (
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/types"
)

// A principal has one key for each encryption type, and each change of its keys gives them a new version number.

const maxKeytab = 16 << 20

// key is a key of a principal. Its version is 0 if it is unknown.
type key struct {
	types.EncryptionKey
	version uint32
	short   bool // the stored number is below 256, so it may be only the low 8 bits of the real version
}

// keys reads the keys of one principal from a keytab, and reads them again when the file changes. So new keys
// work without a restart. It is safe for concurrent use.
type keys struct {
	path                string
	owner               principal
	acceptedEncryptions encryptions

	mu      sync.Mutex
	content [sha256.Size]byte // the digest of the file from which k.known was read
	known   []key
}

// openKeys reads a keytab. It returns an error if the file has no key of the owner that can be used.
func openKeys(path string, owner principal, accepted encryptions) (*keys, error) {
	k := &keys{path: path, owner: owner, acceptedEncryptions: accepted}
	if err := k.refresh(); err != nil {
		return nil, err
	}
	return k, nil
}

// refresh reads the file again. It compares the content, because size and modification time do not show every change. After
// an error the known keys are kept.
func (k *keys) refresh() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	info, err := os.Stat(k.path)
	if err != nil {
		return k.failed(err)
	}
	if !info.Mode().IsRegular() || info.Size() > maxKeytab {
		return fmt.Errorf("keytab %s is not a file of less than %d bytes", k.path, maxKeytab)
	}
	content, err := os.ReadFile(k.path)
	if err != nil {
		return k.failed(err)
	}
	digest := sha256.Sum256(content)
	if subtle.ConstantTimeCompare(digest[:], k.content[:]) == 1 {
		return nil
	}
	known, err := parseKeytab(content, k.owner, k.acceptedEncryptions)
	if err != nil {
		return fmt.Errorf("keytab %s: %w", k.path, err)
	}
	k.known = known
	k.content = digest
	return nil
}

// failed returns the error for a file that cannot be read. It unwraps a PathError, so that the path appears only once.
func (k *keys) failed(err error) error {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err
	}
	return fmt.Errorf("keytab %s cannot be read: %w", k.path, err)
}

// parseKeytab returns the keys of a principal, the newest first.
func parseKeytab(content []byte, owner principal, accepted encryptions) ([]key, error) {
	table := keytab.New()
	if len(content) > 2 { // an empty keytab has two bytes
		// The error of gokrb5 is dropped, because it quotes the file's content, which is secret.
		if table.Unmarshal(content) != nil {
			return nil, errors.New("the file is no keytab, or it is damaged")
		}
	}
	var known []key
	var others []string
	var refused []string // one element for each key of the owner that is not accepted
	for i := range table.Entries {
		e := &table.Entries[i]
		name := strings.Join(e.Principal.Components, "/") + "@" + e.Principal.Realm
		switch {
		case name != owner.String():
			others = append(others, name)
		case accepted.check(e.Key) != nil:
			refused = append(refused, name)
		default:
			// KVNO is the key's version. KVNO8 is the older field for it, which has only 8 bits.
			known = append(known, key{EncryptionKey: e.Key, version: e.KVNO, short: e.KVNO == uint32(e.KVNO8)})
		}
	}
	switch {
	case len(known) > 0:
		slices.SortStableFunc(known, func(a, b key) int { return int(int64(b.version) - int64(a.version)) })
		return known, nil
	case len(refused) > 0:
		return nil, fmt.Errorf("the keys of %s are not AES keys: %s", owner, howToAccept)
	case len(others) > 0:
		slices.Sort(others)
		return nil, fmt.Errorf("there is no key of %s; there are keys of %s", owner, strings.Join(slices.Compact(others), ", "))
	}
	return nil, fmt.Errorf("there is no key of %s", owner)
}

// candidates returns all keys of an encryption type, beginning with those of the given version; 0 means no preference. The other
// versions follow, because a keytab that was written by hand may have the right key under a wrong number.
func (k *keys) candidates(encryption int32, version int) []types.EncryptionKey {
	k.mu.Lock()
	defer k.mu.Unlock()
	var same, others []types.EncryptionKey
	for _, known := range k.known {
		sameVersion := known.version == uint32(version) || (known.short && known.version == uint32(version)&0xff)
		switch {
		case known.KeyType != encryption:
		case version != 0 && sameVersion:
			same = append(same, known.EncryptionKey)
		default:
			others = append(others, known.EncryptionKey)
		}
	}
	return append(same, others...)
}

func (k *keys) decrypt(part types.EncryptedData, usage uint32) (plain []byte, err error) {
	candidates := k.candidates(part.EType, part.KVNO)
	if len(candidates) == 0 {
		return nil, fmt.Errorf("keytab %s has no key of encryption type %d for %s", k.path, part.EType, k.owner)
	}
	for _, candidate := range candidates {
		plain, err = k.acceptedEncryptions.decrypt(part, candidate, usage)
		if err == nil {
			return plain, nil
		}
	}
	return nil, fmt.Errorf("no key of %s in keytab %s fits (encryption type %d, version %d): %w", k.owner, k.path, part.EType, part.KVNO, err)
}

// prefer moves a key that has worked to the front, so that it is tried first until the file changes.
func (k *keys) prefer(good types.EncryptionKey) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if i := slices.IndexFunc(k.known, func(known key) bool { return bytes.Equal(known.KeyValue, good.KeyValue) }); i > 0 {
		first := k.known[i]
		copy(k.known[1:], k.known[:i])
		k.known[0] = first
	}
}

// encryptions returns the encryption types of the known keys, in the order of preference.
func (k *keys) encryptions() encryptions {
	k.mu.Lock()
	defer k.mu.Unlock()
	var all encryptions
	for _, preferred := range k.acceptedEncryptions {
		if slices.ContainsFunc(k.known, func(known key) bool { return known.KeyType == preferred }) {
			all = append(all, preferred)
		}
	}
	return all
}
