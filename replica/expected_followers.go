package replica

import (
	"slices"
	"sync"
	"time"
)

// expectFor is how long a new leader expects the first fetch of an in-sync follower.
const expectFor = 5 * time.Second

// expectedFollowers knows the in-sync followers that have not fetched a new leadership of this broker yet. Writes
// wait for them. Safe for concurrent use.
type expectedFollowers struct {
	mu       sync.Mutex
	byBroker map[int32][]newLeadership // oldest first
}

type newLeadership struct {
	role  *roleState
	began time.Time
}

// add expects the in-sync followers of a leader's new role.
func (e *expectedFollowers) add(state *roleState, r *role) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.byBroker == nil {
		e.byBroker = map[int32][]newLeadership{}
	}
	for _, id := range r.isr {
		if id != r.leader {
			e.byBroker[id] = append(e.remaining(id), newLeadership{state, time.Now()})
		}
	}
}

// remaining forgets the oldest leaderships that no longer expect a broker, and returns the others. The caller holds mu.
func (e *expectedFollowers) remaining(broker int32) []newLeadership {
	list := e.byBroker[broker]
	first := slices.IndexFunc(list, func(l newLeadership) bool { return l.expects(broker) })
	if first < 0 {
		delete(e.byBroker, broker)
		return nil
	}
	e.byBroker[broker] = list[first:]
	return list[first:]
}

func (l newLeadership) expects(broker int32) bool {
	r := l.role.Load()
	return time.Since(l.began) < expectFor && r.leads() && r.followers != nil && slices.Contains(r.followers.at(noOffset), broker)
}

// ExpectsFollower reports whether a broker is about to add partitions to its fetches, because this broker has just
// become their leader. It can do so only after the response to its current fetch.
func (r *Replicas) ExpectsFollower(broker int32) bool {
	e := &r.shared.expected
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.remaining(broker)) > 0
}
