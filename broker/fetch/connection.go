package fetch

import (
	"context"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/security/acl"
)

// connection is what one client connection keeps between full fetches. It is safe for concurrent use.
type connection struct {
	ctx       context.Context
	workSlots workSlots // limits how many large sets are worked on at a time, over all connections

	mu sync.Mutex
	// spare is the partition set of the last fetch without a session. A consumer without a session mostly names the same partitions
	// again. With the spare set, its next fetch need not look them up, watch them and count their memory anew. spare is nil
	// while a fetch uses the set.
	spare               *partitionSet
	expiry              *time.Timer // runs while there is a spare set, and may be nil otherwise
	usedSinceTimerStart bool        // a fetch has put the spare set back since then
	newestSessions      [2]int32    // the ids of the last two sessions that were opened, the older one first
}

// connectionOf returns the connection with this context. The Manager keeps it until the context ends.
func (m *Manager) connectionOf(ctx context.Context) *connection {
	c, known := m.connections.Load(ctx)
	if known {
		return c.(*connection)
	}
	c, known = m.connections.LoadOrStore(ctx, &connection{ctx: ctx, workSlots: m.workSlots})
	if !known {
		context.AfterFunc(ctx, func() {
			m.connections.Delete(ctx)
			c.(*connection).dropSpare()
		})
	}
	return c.(*connection)
}

// pushSession adds a new session to c.newestSessions. It returns the id that drops out of that list, or 0 if there is none. The caller
// ends that session unless it has been used. Some clients ask for a session with every fetch and never use one, and their
// sessions would otherwise fill the cache.
func (c *connection) pushSession(id int32) (droppedID int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	droppedID = c.newestSessions[0]
	c.newestSessions = [2]int32{c.newestSessions[1], id}
	return droppedID
}

// takeSpare takes the spare set, and adapts it to the partitions of req. It returns nil if there is none, or if it does not suit req.
func (c *connection) takeSpare(req *Request) *partitionSet {
	c.mu.Lock()
	s := c.spare
	c.spare = nil
	c.mu.Unlock()
	if s != nil && !s.renew(req) {
		s.close()
		return nil
	}
	return s
}

// spareFor is the interval at which a connection checks whether its spare set is still in use. Without fetches, the set is
// dropped after one to two intervals.
const spareFor = 10 * time.Second

// keepSpare keeps a set for the next fetch. If it returns false, the caller closes the set.
func (c *connection) keepSpare(s *partitionSet) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.spare != nil || c.ctx.Err() != nil {
		return false
	}
	s.subject = acl.Subject{} // the subject refers to the ACLs, which an idle connection must not keep in memory
	c.spare = s
	if c.expiry != nil {
		c.usedSinceTimerStart = true
	} else {
		c.usedSinceTimerStart = false
		c.expiry = time.AfterFunc(spareFor, c.expire)
	}
	return true
}

// expire runs when the timer fires. It drops the spare set, unless a fetch has used the set since the timer was started.
func (c *connection) expire() {
	c.mu.Lock()
	inUse := c.usedSinceTimerStart && c.expiry != nil // expiry is nil if dropSpare has run since the timer fired
	if inUse {
		c.usedSinceTimerStart = false
		c.expiry.Reset(spareFor)
	}
	c.mu.Unlock()
	if !inUse {
		c.dropSpare()
	}
}

// dropSpare stops the timer and closes the spare set. Closing a large set takes a work slot.
func (c *connection) dropSpare() {
	c.mu.Lock()
	s := c.spare
	if c.expiry != nil {
		c.expiry.Stop()
	}
	c.spare = nil
	c.expiry = nil
	c.mu.Unlock()
	if s != nil {
		c.workSlots.startIfLarge(s, s.close)
	}
}
