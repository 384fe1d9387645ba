package clienttable

import "slices"

// This file limits the memory of the closed applications. It groups them by "source": their user and their address.

const (
	// maxClosedBytes is the memory of the applications without connections. About 5,000 usual ones fit.
	maxClosedBytes = 4 << 20
	// fairBytes is the fair share of one source. When memory runs out, a source that has more loses its applications first.
	fairBytes = maxClosedBytes / 16

	applicationBytes = 600 // the memory of an application without its strings
	topicBytes       = 200 // the memory of each topic of an application
)

// closedApplications has the applications without connections, and chooses which to forget. A program that takes a new client
// id for each run counts as a new application each time. It must not push out the nightly job of another user or host.
// Table.mu guards this type.
type closedApplications struct {
	bySource map[source]*sourceApplications
	bytes    int
	// evictedClosedAt is the latest time at which an evicted application had closed its last connection. Reports use it to say that they
	// may be incomplete.
	evictedClosedAt int64
}

// source is the part of an identity that a client cannot choose freely.
type source struct{ user, address string }

type sourceApplications struct {
	list  []*application // never empty; ordered by application.lastCloseAt
	bytes int
}

func (a *application) source() source { return source{a.identity.User, a.identity.Address} }

func (c *closedApplications) add(a *application) {
	id := &a.identity
	texts := len(id.User) + len(id.Address) + len(id.ClientID) + len(id.Software) + len(id.Version)
	a.cost = applicationBytes + texts + topicBytes*int(a.topicCount.Load())
	if c.bySource == nil {
		c.bySource = map[source]*sourceApplications{}
	}
	s := c.bySource[a.source()]
	if s == nil {
		s = &sourceApplications{}
		c.bySource[a.source()] = s
	}
	s.list = append(s.list, a)
	s.bytes += a.cost
	c.bytes += a.cost
}

func (c *closedApplications) remove(a *application) {
	s := c.bySource[a.source()]
	i := slices.Index(s.list, a)
	s.list = slices.Delete(s.list, i, i+1)
	s.bytes -= a.cost
	c.bytes -= a.cost
	switch {
	case len(s.list) == 0:
		delete(c.bySource, a.source())
	case len(s.list) < cap(s.list)/4: // free the unused part of the array
		s.list = slices.Clone(s.list)
	}
}

// evict removes and returns one application. If the largest source has more than fairBytes, it takes that source's oldest
// application. Otherwise it takes the oldest of all. c must not be empty.
func (c *closedApplications) evict() *application {
	var largest, oldest *sourceApplications
	for _, s := range c.bySource {
		if largest == nil || s.bytes > largest.bytes {
			largest = s
		}
		if oldest == nil || s.list[0].lastCloseAt < oldest.list[0].lastCloseAt {
			oldest = s
		}
	}
	victim := oldest.list[0]
	if largest.bytes > fairBytes {
		victim = largest.list[0]
	}
	c.remove(victim)
	c.evictedClosedAt = max(c.evictedClosedAt, victim.lastCloseAt)
	return victim
}
