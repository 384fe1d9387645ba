package share

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/share/internal/member"
)

// This file sends claims, and foreign_claims.go receives them. The member's state machine, s.exclusive.machine, decides when a claim
// ends.

func (s *session) startRepeating(ctx context.Context, id member.ClaimID) {
	s.manager.spawn(func() { s.repeatClaim(ctx, id) })
}

// repeatClaim sends a claim to the other brokers again and again. That keeps the claim from expiring there, and their responses say
// whether the member still holds records. When the claim has ended, repeatClaim tells the brokers so.
func (s *session) repeatClaim(ctx context.Context, id member.ClaimID) {
	// id identifies the claim only within the member's state machine. The other brokers know the claim by a random number.
	request := sharestatus.Claim{Member: s.key.member, Broker: s.manager.cfg.BrokerID, ID: rand.Uint64()}
	began := s.manager.now()
	for ctx.Err() == nil {
		goesOn := s.reviewClaim(id)
		if !goesOn {
			break
		}
		peers := s.manager.sendClaim(s.key.group, request)
		s.exclusive.lock()
		changed := s.exclusive.machine.PeersReported(id, peers)
		s.exclusive.unlock()
		if changed {
			s.resumeFetch()
		}
		_ = async.Sleep(ctx, member.ClaimPause(s.manager.now()-began)) // the loop's condition sees the end of ctx
	}
	s.resumeFetch() // a fetch that has waited under the claim may now get records
	request.End = true
	s.manager.sendClaim(s.key.group, request) // if this request is lost, the claim expires after claimLease
}

// reviewClaim lets the state machine decide whether a claim goes on.
func (s *session) reviewClaim(id member.ClaimID) (goesOn bool) {
	p, _ := s.findNeed(s.fetched()) // a share-partition that still needs an exclusive delivery to this member
	facts := member.Facts{
		Needed:       p != nil,
		HoldsRecords: s.held() > 0,
		Now:          s.manager.now(),
		LockDuration: s.rules().LockDuration,
	}
	s.exclusive.lock()
	defer s.exclusive.unlock()
	facts.SessionClosed = s.closed.Load()
	return s.exclusive.machine.ReviewClaim(id, facts)
}

// sendClaim sends a claim to all other brokers, and combines their reports. It ignores a broker of Kafka, which knows
// no claims, and a broker that has not responded for silenceLimit.
func (m *Manager) sendClaim(group string, c sharestatus.Claim) sharestatus.Claimed {
	// Free means that the member holds no record from any of the brokers. Served means that one of them has given it records before,
	// so that the member is not new.
	all := sharestatus.Claimed{Free: true}
	for broker, got := range m.cfg.SendClaim(m.ctx, m.otherBrokers(), group, c) {
		knowsNoClaims := errors.Is(got.Err, report.ErrMissing)
		failed := got.Err != nil && !knowsNoClaims
		silentTooLong := m.silences.record(broker, failed, m.now())
		if silentTooLong && m.ctx.Err() == nil && m.claimFailures.Allow() {
			m.cfg.Logger.Warn("cannot ask a broker which jobs a worker holds, so a job that crashes the worker can kill another one; "+
				"check the network between the brokers", "broker", broker, "group", group, "err", got.Err)
		}
		if knowsNoClaims || silentTooLong {
			continue
		}
		all.Free = all.Free && got.Report.Free // a failed request has an empty report, and so counts as not free
		all.Served = all.Served || got.Report.Served
	}
	return all
}

func (m *Manager) otherBrokers() (ids []int32) {
	for _, b := range m.cfg.View.Snapshot().Brokers() {
		if b.ID != m.cfg.BrokerID {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

func (m *Manager) hasPeers() bool { return len(m.otherBrokers()) > 0 }

const (
	// silenceLimit is how long this broker's own claims wait for a broker that does not respond. Then they go ahead without it.
	silenceLimit = 10 * time.Second
	// forgetSilence is the time after which a failed request is forgotten. The next failure then begins a new silence.
	forgetSilence = time.Minute
)

// silences has the brokers that have not responded to this broker's last claim.
type silences struct {
	mu       sync.Mutex
	byBroker map[int32]silence
}

// silence has the times of the first and the last of a broker's failures in a row.
type silence struct{ since, last time.Duration }

// record takes the result of sending a claim to a broker. It reports whether the broker has been silent for silenceLimit.
func (t *silences) record(broker int32, failed bool, now time.Duration) (tooLong bool) {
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
