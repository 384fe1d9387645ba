package kerberos

import (
	"crypto/sha256"
	"sync"
	"time"
)

// maxReplays is how many authenticators a ReplayCache remembers. That is enough for 800 logins a second during 10 minutes,
// and takes at most 20 MB.
const maxReplays = 1 << 19

// ReplayCache remembers the authenticators of the last minutes, so that nobody can repeat one that was recorded on the
// network. Older authenticators are refused because of their timestamps. It is safe for concurrent use.
//
// The authenticators are kept in two generations. When the newer generation is full or old enough, the older one is
// dropped. If it had to be dropped early, the cache from then on accepts only authenticators that are newer than all
// dropped ones. Clients whose clocks are behind then have to wait a little, but no authenticator can be repeated.
type ReplayCache struct {
	most int // the most authenticators in each generation

	mu           sync.Mutex
	newer, older generation
	dropped      time.Time // the timestamp of the newest authenticator that was dropped early
}

type generation struct {
	begun  time.Time // when it became the newer generation
	newest time.Time // the latest timestamp of its authenticators, by the clients' clocks
	seen   map[[16]byte]struct{}
}

// NewReplayCache returns an empty cache.
func NewReplayCache() *ReplayCache { return newReplayCache(maxReplays) }

func newReplayCache(total int) *ReplayCache { return &ReplayCache{most: total / 2} }

// isNew records an authenticator. It returns false if it was there already, or may have been. made is
// the authenticator's timestamp, and period is how long a timestamp stays acceptable.
func (c *ReplayCache) isNew(authenticator []byte, made, now time.Time, period time.Duration) bool {
	sum := sha256.Sum256(authenticator)
	id := [16]byte(sum[:])
	c.mu.Lock()
	defer c.mu.Unlock()
	_, inNewer := c.newer.seen[id]
	_, inOlder := c.older.seen[id]
	if inNewer || inOlder || !made.After(c.dropped) {
		return false
	}
	// The older generation got its last authenticator before the newer one began. One period after that, all of them have expired.
	olderExpired := now.Sub(c.newer.begun) >= period
	isFirstCall := c.newer.seen == nil
	if isFirstCall || len(c.newer.seen) >= c.most || olderExpired {
		if !olderExpired && c.older.newest.After(c.dropped) {
			c.dropped = c.older.newest
		}
		c.older = c.newer
		c.newer = generation{begun: now, seen: map[[16]byte]struct{}{}}
	}
	if made.After(c.newer.newest) {
		c.newer.newest = made
	}
	c.newer.seen[id] = struct{}{}
	return true
}
