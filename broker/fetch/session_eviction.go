package fetch

import (
	"cmp"
	"slices"
	"time"
)

// worth says how valuable a session is. Sessions with a lower worth are evicted first.
type worth int

const (
	abandoned worth = iota // it has had no request for evictAfter
	quiet                  // it has had no records for evictAfter
	working                // it has had records within evictAfter
	young                  // it was created within evictAfter
)

const (
	// evictAfter is the period that decides a session's worth. A client's session that is younger than this is never evicted, so
	// that clients do not keep evicting each other.
	evictAfter = 2 * time.Minute
	// rankEvery is how often a full cache sorts its sessions for eviction. It cannot do so for each new session, because a
	// client without a session asks for one with each fetch.
	rankEvery = time.Second
)

func (s *session) worth(now time.Time) worth {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case now.Sub(s.created) <= evictAfter:
		return young
	case !s.busy && now.Sub(s.lastUsed) > evictAfter:
		return abandoned
	case now.Sub(s.lastRecords) > evictAfter:
		return quiet
	}
	return working
}

// victims returns the sessions of clients that must be evicted to make room for the added session. It returns none if
// evictions cannot make enough room. active means that the added session's first fetch has records. The caller holds mu.
func (c *sessionCache) victims(added *session, active bool) (found []*session) {
	missingBytes := added.cost - c.Memory.Left()
	missingSlots := len(c.members) + 1 - c.slots
	if missingBytes <= 0 && missingSlots <= 0 {
		return nil
	}
	now := added.created
	if now.Sub(c.rankedAt) >= rankEvery {
		c.rank(now)
	}
	for i, id := range c.candidates {
		s := c.members[id]
		if s == nil { // it has left since the ranking
			continue
		}
		worth := s.worth(now)
		givesWayToActive := worth == quiet && active
		// A session spares its client from listing all partitions in each fetch. So if the number of sessions is at its limit,
		// a larger session is more useful than a smaller one.
		givesWayToLarger := missingSlots > 0 && worth != young && s.size < added.size
		evictable := worth == abandoned || givesWayToActive || givesWayToLarger
		if !evictable {
			return nil // sessions are evicted strictly in the order of the ranking
		}
		found = append(found, s)
		missingBytes -= s.cost
		missingSlots--
		if missingBytes <= 0 && missingSlots <= 0 {
			c.candidates = c.candidates[i+1:]
			return found
		}
	}
	return nil
}

// rank lists the candidates for eviction. The caller holds mu.
func (c *sessionCache) rank(now time.Time) {
	type candidate struct {
		id    int32
		worth worth
		size  int
	}
	var list []candidate
	for _, s := range c.members {
		if worth := s.worth(now); worth != young {
			list = append(list, candidate{id: s.id, worth: worth, size: s.size})
		}
	}
	slices.SortFunc(list, func(a, b candidate) int { return cmp.Or(cmp.Compare(a.worth, b.worth), cmp.Compare(a.size, b.size)) })
	c.candidates = c.candidates[:0]
	c.rankedAt = now
	for _, item := range list {
		c.candidates = append(c.candidates, item.id)
	}
}

// obsoleteSessions is called with a new session of a follower, and returns the sessions that will not be used again. These are the
// abandoned ones, and those that the same follower had before a restart, which have an older broker epoch. A follower that has
// lost power has closed neither its sessions nor their connections. The caller holds mu.
func (c *sessionCache) obsoleteSessions(added *session) (unused []*session) {
	for _, s := range c.members {
		sameBroker := s.replicaID == added.replicaID
		if s.worth(added.created) == abandoned || (sameBroker && s.hasBrokerEpochBelow(added.brokerEpoch)) {
			unused = append(unused, s)
		}
	}
	return unused
}

// hasBrokerEpochBelow reports whether the session's last request had a broker epoch, and an older one than this.
func (s *session) hasBrokerEpochBelow(brokerEpoch int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.brokerEpoch >= 0 && s.brokerEpoch < brokerEpoch
}
