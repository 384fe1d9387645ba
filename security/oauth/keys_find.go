package oauth

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// lookupWait is how long a client waits for a key that is not among the known ones.
const lookupWait = time.Second

// find returns the issuer's keys with the id that a token names, or all keys if id is "". An unknown id may be that of a new key.
// find then looks it up: it reads the keys again, and waits for them.
func (k *keySet) find(id string) ([]jose.JSONWebKey, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.keys) == 0 {
		k.awaitRefresh(firstWait)
	} else if len(k.withID(id)) == 0 && k.unknown.mayLookUp(id) {
		refreshed := k.awaitRefresh(lookupWait)
		if refreshed && len(k.withID(id)) == 0 {
			k.unknown.add(id)
		}
	}
	found := k.withID(id)
	if len(found) == 0 {
		return nil, k.whyMissing(id)
	}
	return found, nil
}

func (k *keySet) withID(id string) []jose.JSONWebKey {
	if id == "" {
		return k.keys
	}
	return slices.DeleteFunc(slices.Clone(k.keys), func(key jose.JSONWebKey) bool { return key.KeyID != id })
}

// awaitRefresh reads the keys again and waits for them. It returns false if it is too early for another read, or if the
// read does not end in time. The caller holds mu, which is released meanwhile.
func (k *keySet) awaitRefresh(limit time.Duration) bool {
	attempt := k.refresh()
	if attempt == nil {
		return false
	}
	k.mu.Unlock()
	defer k.mu.Lock()
	return attempt.wait(context.Background(), limit)
}

// whyMissing returns the error for an id without a usable key. The caller holds mu.
func (k *keySet) whyMissing(id string) error {
	if i := slices.IndexFunc(k.skipped, func(s skippedKey) bool { return s.id == id }); i >= 0 && id != "" {
		return fmt.Errorf("the token names the key %.100q, which cannot be used: %s", id, k.skipped[i].reason)
	}
	switch {
	case len(k.keys) > 0:
		return fmt.Errorf("the token names the key %.100q, which the issuer does not have", id)
	case k.err != nil:
		return fmt.Errorf("the keys of the issuer cannot be read: %w", k.err)
	case !k.loaded:
		return fmt.Errorf("the keys of the issuer cannot be read: %s does not respond", redacted(k.cfg.KeysURL))
	}
	return fmt.Errorf("%s has no usable key", redacted(k.cfg.KeysURL))
}

// unknownIDs limits the lookups, because clients that are not authenticated can make up key ids. It has the ids that a lookup has
// not found, each with the time until which it causes no further lookup.
type unknownIDs map[string]time.Time

const (
	lookupPause   = time.Minute // between two lookups of the same id
	maxUnknownIDs = 1000
	maxKeyID      = 1000 // the length of the longest id that is looked up; no real issuer has longer ones
)

func (u unknownIDs) add(id string) { u[id] = time.Now().Add(lookupPause) }

// mayLookUp reports whether an unknown key id may cause another read of the keys.
func (u unknownIDs) mayLookUp(id string) bool {
	now := time.Now()
	until, seen := u[id]
	lookedUpRecently := seen && now.Before(until)
	if lookedUpRecently || id == "" || len(id) > maxKeyID {
		return false
	}
	// If the list of unknown ids is full, drop its expired entries. If it is still full then, there is no lookup.
	if len(u) >= maxUnknownIDs {
		maps.DeleteFunc(u, func(_ string, until time.Time) bool { return !now.Before(until) })
	}
	return len(u) < maxUnknownIDs
}
