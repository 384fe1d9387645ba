package group

import (
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// classic returns the classic membership, or an empty one if nobody has joined yet.
func (w *walk) classic() *classicMembership {
	if c, ok := w.g.membership.(*classicMembership); ok {
		return c
	}
	return newClassicMembership("g", &w.limits, w.now)
}

func (w *walk) check() {
	g := w.classic()
	if g.generation < w.generation {
		w.t.Errorf("generation %d follows %d", g.generation, w.generation)
	}
	w.generation = g.generation
	for r := range w.parked {
		if waited := w.now.Sub(r.at); waited > walkLongestRebalance+5*time.Second {
			w.t.Errorf("%s has waited for %v, want at most %v", r.what, waited, walkLongestRebalance+5*time.Second)
			delete(w.parked, r)
		}
	}
	if got, _ := w.g.offsets.committed.get(protocol.TopicPartition{Topic: "t"}); got.Offset < w.acknowledged {
		w.t.Errorf("offset %d is committed, but %d was acknowledged", got.Offset, w.acknowledged)
	}
	if counted := measureMemory(w.g); w.g.size() != counted {
		w.t.Errorf("the group takes %d bytes, but counts %d", counted, w.g.size())
	}
	joining, static := 0, 0
	for _, m := range g.members.list {
		if m.respondJoin != nil {
			joining++
		}
		if m.instanceID != nil {
			static++
			if g.members.static[*m.instanceID] != m {
				w.t.Errorf("%s is not the static member of its instance id", m.id)
			}
		}
		if g.members.byID[m.id] != m {
			w.t.Errorf("the index by id lacks %s", m.id)
		}
		if m.respondSync != nil && g.state != CompletingRebalance {
			w.t.Errorf("%s waits for an assignment in state %v", m.id, g.state)
		}
		if m.respondJoin != nil && g.state != PreparingRebalance && (g.state != Stable || m.instanceID == nil) {
			w.t.Errorf("%s waits for other members in state %v", m.id, g.state)
		}
		if m.respondJoin == nil && m.respondSync == nil && m.sessionDeadline.IsZero() {
			w.t.Errorf("%s has no session deadline", m.id)
		}
		if !m.sessionDeadline.IsZero() && (g.nextTick.IsZero() || g.nextTick.After(m.sessionDeadline)) {
			w.t.Errorf("the next tick, %v, is after the session deadline of %s", g.nextTick, m.id)
		}
	}
	if joining != g.members.awaitingJoin || static != len(g.members.static) || len(g.members.byID) != len(g.members.list) {
		w.t.Errorf("%d members are joining, but %d are counted; the indexes have %d of %d static and %d of %d members", joining, g.members.awaitingJoin, len(g.members.static), static, len(g.members.byID), len(g.members.list))
	}
	if len(g.members.list) == 0 && (g.members.leader != "" || g.state == Stable || g.state == CompletingRebalance) {
		w.t.Errorf("a group without members is %v with leader %q", g.state, g.members.leader)
	}
	if len(g.members.list) > 0 && (g.members.byID[g.members.leader] == nil || g.state == Empty) {
		w.t.Errorf("a group with members is %v with leader %q", g.state, g.members.leader)
	}
	if g.state == PreparingRebalance && (g.nextTick.IsZero() || g.nextTick.After(g.joinPhase.deadline)) {
		w.t.Errorf("the next tick, %v, is after the deadline of the rebalance, %v", g.nextTick, g.joinPhase.deadline)
	}
}

// settleDown lets all sessions end: every request has been answered then, and nobody
// is left.
func (w *walk) settleDown() {
	w.pass(10 * time.Minute)
	w.check()
	for r := range w.parked {
		w.t.Errorf("%s never got a response", r.what)
	}
	if g := w.classic(); g.state != Empty || len(g.members.pending) > 0 || !g.nextTick.IsZero() {
		w.t.Errorf("after all members have left the group is %v, with %d pending member ids and the next tick at %v", g.state, len(g.members.pending), g.nextTick)
	}
}
