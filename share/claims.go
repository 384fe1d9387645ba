package share

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol/sharestatus"
	"github.com/gracchus-mq/gracchus/share/internal/machine"
)

// This file answers the claims of other brokers. alone.go has those of this broker.

// claimLease is how long a claim holds unless its broker repeats it.
const claimLease = 5 * time.Second

// foreignClaims has the members that get no records here, because other brokers have claimed them. They need no session.
type foreignClaims struct {
	limit     int // of members
	shortages budget.Shortages
	last      atomic.Int64 // the time at which the last lease ends; most fetches look no further

	mu     sync.Mutex
	leases map[sessionKey]map[uint64]time.Duration // the end of each claim, by its id
	swept  time.Duration
}

// put begins, repeats or ends a claim. It returns false if there is no room for it.
func (t *foreignClaims) put(key sessionKey, c sharestatus.Claim, now time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now-t.swept >= claimLease {
		t.swept = now
		maps.DeleteFunc(t.leases, func(_ sessionKey, ends map[uint64]time.Duration) bool {
			maps.DeleteFunc(ends, func(_ uint64, end time.Duration) bool { return end <= now })
			return len(ends) == 0
		})
	}
	if c.End {
		delete(t.leases[key], c.ID)
		return true
	}
	if t.leases[key] == nil {
		if len(t.leases) >= t.limit {
			t.shortages.Refused()
			return false
		}
		t.leases[key] = map[uint64]time.Duration{}
	}
	t.leases[key][c.ID] = now + claimLease
	t.last.Store(max(t.last.Load(), int64(now+claimLease)))
	return true
}

func (t *foreignClaims) usage() budget.Usage {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.shortages.Usage("share_claims", int64(t.limit), int64(len(t.leases)))
}

// has reports whether a broker has claimed a member.
func (t *foreignClaims) has(key sessionKey, now time.Duration) bool {
	if int64(now) >= t.last.Load() {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, end := range t.leases[key] {
		if now < end {
			return true
		}
	}
	return false
}

// Claim takes the claim of another broker for a member of a group.
func (m *Manager) Claim(group string, c sharestatus.Claim) sharestatus.Claimed {
	key := sessionKey{group, c.Member}
	if !m.claims.put(key, c, m.now()) {
		return sharestatus.Claimed{}
	}
	s := m.sessions.get(key)
	if s == nil {
		return sharestatus.Claimed{Free: true}
	}
	var got sharestatus.Claimed
	if !c.End {
		got = s.yield(c.Broker)
	}
	if !got.Free {
		s.resumeFetch() // it may go on, or it must end soon because acknowledgements wait behind it
	}
	return got
}

// yield reports on a member that a broker has claimed. If this broker wants it too, the one with the lower id goes first.
func (s *session) yield(to int32) sharestatus.Claimed {
	a := &s.alone
	a.mu.Lock()
	if c := a.claim; c != nil && !c.granted && c.gave == (machine.Wants{}) && to < s.m.cfg.BrokerID {
		a.endClaim(c)
	}
	free := a.claim == nil && a.attempts == 0 // a later attempt sees the foreign claim
	served := a.served
	a.mu.Unlock()
	return sharestatus.Claimed{Free: free && s.held() == 0, Served: served}
}

const (
	// silenceLimit is how long claims wait for a broker that does not answer them.
	silenceLimit = 10 * time.Second
	// forgetSilence is the time after which a failed claim says nothing about a broker.
	forgetSilence = time.Minute
)

// silences has the brokers whose last claim has failed.
type silences struct {
	mu       sync.Mutex
	byBroker map[int32]silence
}

type silence struct{ since, last time.Duration }

// note takes the result of a claim, and reports whether the broker has failed for too long.
func (t *silences) note(broker int32, failed bool, now time.Duration) (tooLong bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !failed {
		delete(t.byBroker, broker)
		return false
	}
	s, known := t.byBroker[broker]
	if !known || now-s.last > forgetSilence {
		s.since = now
	}
	s.last = now
	t.byBroker[broker] = s
	return now-s.since >= silenceLimit
}
