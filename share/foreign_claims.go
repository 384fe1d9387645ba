package share

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// This file receives the claims of other brokers. claim_sender.go is the sending side. A member is "free" here if it holds no records
// from this broker.

// claimLease is how long a claim holds unless its broker repeats it.
const claimLease = 5 * time.Second

// foreignClaims has the members that get no records here, because other brokers have claimed them. A member can be
// claimed before it has a session on this broker.
type foreignClaims struct {
	limit        int // the largest number of claimed members
	shortages    budget.Shortages
	allExpiredAt atomic.Int64 // from this time on, isClaimed can return false without taking mu

	mu      sync.Mutex
	leases  map[sessionKey]map[uint64]time.Duration // for each member, when each claim expires, by the claim's id
	sweptAt time.Duration                           // when the expired claims were last removed
}

// put begins, repeats or ends a claim. It returns false if there is no room for it.
func (t *foreignClaims) put(key sessionKey, c sharestatus.Claim, now time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now-t.sweptAt >= claimLease { // now and then, remove the expired claims, and the members that have none left
		t.sweptAt = now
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
			t.shortages.CountRefusal()
			return false
		}
		t.leases[key] = map[uint64]time.Duration{}
	}
	t.leases[key][c.ID] = now + claimLease
	t.allExpiredAt.Store(max(t.allExpiredAt.Load(), int64(now+claimLease)))
	return true
}

func (t *foreignClaims) usage() budget.Usage {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.shortages.Usage("share_claims", int64(t.limit), int64(len(t.leases)))
}

func (t *foreignClaims) isClaimed(key sessionKey, now time.Duration) bool {
	if int64(now) >= t.allExpiredAt.Load() {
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

// Claim takes the claim of another broker for a member of a group, and reports what this broker knows of the member.
func (m *Manager) Claim(group string, c sharestatus.Claim) sharestatus.Claimed {
	key := sessionKey{group, c.Member}
	stored := m.claims.put(key, c, m.now())
	if !stored {
		return sharestatus.Claimed{} // not free, because this broker cannot honour the claim
	}
	s := m.sessions.get(key)
	if s == nil { // without a session here, the member holds no records from this broker
		return sharestatus.Claimed{Free: true}
	}
	if c.End {
		s.resumeFetch() // the member's waiting fetch is allowed to get records again
		return sharestatus.Claimed{}
	}
	got := s.claimedBy(c.Broker)
	if !got.Free {
		// The member must acknowledge its records to become free. Its client sends acknowledgements only after its waiting fetch has
		// got a response, so that fetch must end soon. Wake the fetch: it then sees the claim, and shortens its wait to withheldWait.
		s.resumeFetch()
	}
	return got
}

// claimedBy passes another broker's claim to the member's state machine, and returns this broker's response. The state machine
// decides which claim wins if this broker claims the member too. It does not know whether the member holds records, so claimedBy
// checks that itself.
func (s *session) claimedBy(broker int32) sharestatus.Claimed {
	s.exclusive.lock()
	report := s.exclusive.machine.AnswerOtherBroker(broker, s.manager.cfg.BrokerID)
	s.exclusive.unlock()
	report.Free = report.Free && s.held() == 0
	return report
}
