package fetch

import (
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
)

// sessionCache bounds the number and the memory of the fetch sessions of all clients, or of all followers. A session's size is
// its number of partitions, and its cost is its memory in bytes.
//
// It is safe for concurrent use. A fetch locks mu only to open or end a session, or to change its size or cost.
type sessionCache struct {
	// Memory counts the sessions' bytes, which change only under mu.
	budget.Memory
	slots     int // the maximum number of sessions
	evictions metrics.Counter

	mu         sync.Mutex
	members    map[int32]*session // the sessions, by id
	partitions int                // the number of partitions in all members
	candidates []int32            // sessions that may be evicted, the least valuable first
	rankedAt   time.Time
}

func (c *sessionCache) init(slots int, bytes int64) {
	c.slots = slots
	c.Memory.Limit = bytes
	c.members = map[int32]*session{}
}

func (c *sessionCache) count() (sessions, partitions int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.members), c.partitions
}

// admit adds a session if there is room, or if it can make room. active means that the session's first fetch has records.
// The caller ends the evicted sessions.
func (c *sessionCache) admit(s *session, active bool) (evicted []*session, ok bool) {
	if c.slots == 0 { // sessions are switched off, so this is not counted as a refusal
		return nil, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.follower {
		// Drop the abandoned sessions, and those from before this follower's restart. Nobody uses them, so they count as no evictions.
		evicted = c.obsoleteSessions(s)
	} else {
		evicted = c.victims(s, active)
		c.evictions.Add(int64(len(evicted)))
	}
	for _, victim := range evicted {
		c.remove(victim)
	}
	if len(c.members) >= c.slots {
		c.Memory.CountRefusal()
		return evicted, false
	}
	if fits := c.Memory.Take(s.cost); !fits { // Take counts its own refusals
		return evicted, false
	}
	c.members[s.id] = s
	c.partitions += s.size
	return evicted, true
}

// resize updates the size and the cost of a session. The fetch that uses the session calls it after it has changed the set of
// partitions. resize reports false if the cache has no room for the new cost, or if it finds that the session was evicted.
func (c *sessionCache) resize(s *session) bool {
	size := s.set.size()
	cost := s.set.cost()
	if size == s.size && cost == s.cost {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.members[s.id] != s {
		return false // it was evicted a moment ago
	}
	addedBytes := cost - s.cost // negative if the session has shrunk
	if fits := c.Memory.Take(addedBytes); !fits {
		return false
	}
	c.partitions += size - s.size
	s.size = size
	s.cost = cost
	return true
}

// leave removes a session, unless it was evicted.
func (c *sessionCache) leave(s *session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.members[s.id] == s {
		c.remove(s)
	}
}

// remove removes a member. The caller holds mu.
func (c *sessionCache) remove(s *session) {
	delete(c.members, s.id)
	c.partitions -= s.size
	c.Memory.Add(-s.cost)
}
