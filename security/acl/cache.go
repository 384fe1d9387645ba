package acl

import "github.com/gracchus-mq/gracchus/protocol"

// Cache remembers which operations the ACLs allow one client (the subject) on each topic. Most clients use few topics, again and
// again. One goroutine owns the cache. The zero Cache allows nothing.
type Cache struct {
	subject Subject
	id      *identity // identifies the snapshot from which the decisions come, without keeping it in memory
	topics  map[string]Operations
}

// Limits of a Cache, because clients choose the names.
const (
	maxCached     = 256
	maxCachedName = 249 // the longest name of a topic
)

// NewCache returns a cache for one subject.
func NewCache(s Subject) Cache { return Cache{subject: s} }

// Use sets the client and the ACLs. If they have changed, it forgets all decisions.
func (c *Cache) Use(s *Snapshot, principal protocol.Principal, host string) {
	if c.id == s.id && c.subject.principal == principal && c.subject.host == host {
		c.subject.snapshot = s // Release may have dropped it
		return
	}
	*c = NewCache(s.Subject(principal, host))
	c.id = s.id
}

// Release drops the reference to the snapshot, so that an idle client does not keep replaced ACLs in memory. The decisions
// stay cached. The next call must be Use.
func (c *Cache) Release() { c.subject.snapshot = nil }

// Subject returns the client.
func (c *Cache) Subject() Subject { return c.subject }

// Allowed returns the operations that the client may do with a resource.
func (c *Cache) Allowed(t ResourceType, name string) Operations {
	if c.subject.unrestricted {
		return allOperations
	}
	if t != Topic || len(name) > maxCachedName {
		return c.subject.Allowed(t, name)
	}
	allowed, known := c.topics[name]
	if !known {
		allowed = c.subject.Allowed(t, name)
		if c.topics == nil || len(c.topics) >= maxCached { // a full cache simply starts again
			c.topics = map[string]Operations{}
		}
		c.topics[name] = allowed
	}
	return allowed
}
