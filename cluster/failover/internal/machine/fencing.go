package machine

import (
	"math"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// State says whom the broker serves.
//
//	Starting → Serving ⇄ Isolated
//	           Serving → Fenced → Returning → Registered → Serving
//
// Isolated, Returning and Registered also lead to Fenced.
type State int

// The states.
const (
	Starting   State = iota // the broker is not ready, and no member
	Serving                 // it serves clients
	Isolated                // most members and ZooKeeper are silent; it does not listen
	Fenced                  // its registration has ended; it does not listen
	Returning               // it listens for brokers, and registers again
	Registered              // it listens for brokers, and waits for its roles
)

func (s State) String() string {
	return [...]string{"starting", "serving", "isolated", "fenced", "returning", "registered"}[s]
}

const (
	firstWait      = 2 * time.Second  // how long all links must work before an evicted broker returns
	maxWait        = time.Minute      // each further eviction doubles the wait, up to this
	evictionMemory = 10 * time.Minute // older evictions do not count
	maxRolesWait   = 30 * time.Second // as at a start
)

// abstainTimeouts is how long a broker does not vote after it was isolated. The whole network may have failed, and
// the others need a moment to notice the repair.
const abstainTimeouts = 3

// wayBack is the progress of a broker whose registration has ended.
type wayBack struct {
	waited    time.Duration   // how long all links have worked in this state
	reads     int             // of ZooKeeper, since the broker was fenced
	evicted   zkmeta.MemberID // the latest registration of this broker that was evicted
	evictions []Time          // when this broker learned of its recent evictions
}

func (w *wayBack) noteEviction(now Time, self zkmeta.MemberID, zk *zkmeta.Membership) {
	if w.evicted != self && slices.ContainsFunc(zk.Evictions, func(e zkmeta.Eviction) bool { return e.Member == self }) {
		w.evicted = self
		w.evictions = append(slices.DeleteFunc(w.evictions, func(at Time) bool { return now-at > evictionMemory }), now)
	}
}

// State returns the broker's state.
func (m *Machine) State() State { return m.state }

// Ready records that the broker has started. If no controller has reached it, it knows no topic and keeps waiting.
func (m *Machine) Ready(now Time, hasController bool) {
	m.state = Serving
	m.advance(now)
	if m.member && !hasController {
		m.Registered(m.self.Epoch)
	}
}

// Registered takes the result of a Register.
func (m *Machine) Registered(epoch int64) {
	m.self.Epoch, m.state, m.way.waited = epoch, Registered, 0
}

// NeedsRead reports whether the machine waits for a read of ZooKeeper, even if no watch fires. The first read may have
// begun before the eviction, and lack it.
func (m *Machine) NeedsRead() bool { return m.state == Fenced && m.way.reads < 2 }

// CutOff reports whether the broker has registered while it reaches no member. It would be a useless controller.
func (m *Machine) CutOff() bool { return m.state != Serving && m.reachesNobody() }

// fence handles the end of this broker's registration.
func (m *Machine) fence() {
	if m.member && m.state != Fenced && m.state != Returning {
		m.state, m.way.waited, m.way.reads = Fenced, 0, 0
	}
}

// advance changes the state after any input.
func (m *Machine) advance(now Time) {
	switch m.state {
	case Serving, Isolated:
		if m.isRegistered() {
			m.member = m.On() || m.hasMemberNode()
		}
		m.state = Serving
		if m.isIsolated() {
			m.state, m.abstainUntil = Isolated, now+abstainTimeouts*m.Timeout()
		}
	case Fenced:
		if m.count(m.suspects) > 0 || m.reachesNobody() {
			m.way.waited = 0
		} else if m.mayReturn() {
			m.state = Returning
		}
	case Registered:
		if len(m.Unreachable()) > 0 {
			m.way.waited = 0
		}
	case Returning:
		if m.zkState.Disconnected || m.count(m.suspects) > 0 {
			m.state = Fenced
		}
	}
	for id, at := range m.departed {
		if now-at >= maxDoubt {
			delete(m.departed, id)
		}
	}
}

// isIsolated reports whether the others can evict this broker, and nobody can tell it so.
func (m *Machine) isIsolated() bool {
	silent := m.count(func(p *peer) bool { return m.wasReached(p) && m.evidence(p) == zkmeta.Silent })
	return m.member && m.zkState.Silent && silent >= m.majority() && m.count((*peer).hasZooKeeper) == 0
}

func (m *Machine) mayReturn() bool {
	uncertain := m.count(func(p *peer) bool {
		return p.failure == 0 && m.evidence(p) == "" && !p.responds()
	})
	return !m.NeedsRead() && !m.zkState.Disconnected && uncertain == 0 && m.way.waited >= m.Wait()
}

// Wait returns how long all links must work before this fenced broker registers again.
func (m *Machine) Wait() time.Duration {
	switch {
	case !m.On() || m.way.evicted != m.self:
		return 0
	case len(m.active) < m.majority(): // another broker is gone too, so the cluster needs this one
		return firstWait
	}
	return backoff.Policy{First: firstWait, Max: maxWait}.After(len(m.way.evictions))
}

// Forever is after all other times.
const Forever Time = math.MaxInt64

// ConfirmedUntil returns the time until which this broker does not expect to be replaced. Afterwards it must not
// acknowledge a record that only it has.
//
// A peer votes only after a timeout of silence. So a peer that had no suspicion when it got a probe has none
// half a timeout later either, unless only its own connection has failed.
func (m *Machine) ConfirmedUntil() Time {
	switch {
	case !m.member:
		return Forever
	case m.state != Serving:
		return never
	case m.zkState.Disconnected && m.count((*peer).hasZooKeeper) > 0:
		return never // ZooKeeper works, so the session may expire at any moment
	case len(m.peers) < m.majority():
		return Forever
	case !m.zkState.Disconnected && len(m.selectVotes(m.threatens)) > 0:
		return never
	}
	times := make([]Time, len(m.peers))
	for i, p := range m.peers {
		times[i] = p.confirmed
	}
	slices.Sort(times)
	return times[m.majority()-1] + m.Timeout()/2
}

// threatens reports whether a vote can lead to this broker's eviction. The controller never evicts itself.
func (m *Machine) threatens(v zkmeta.Vote) bool {
	return v.Suspect == m.self || v.Voter == m.self && v.Suspect.Broker == m.zk.Controller
}
