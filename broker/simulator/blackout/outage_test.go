package blackout

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
)

// failAndRecover plays the failures of the plan. It returns when all partitions have a leader, and the clients are back.
func (s *site) failAndRecover() bool {
	time.Sleep(s.plan.load)
	var lost, behind *simulator.Node
	switch s.plan.fault {
	case brokerLost:
		lost = pick(s.rnd, s.Nodes...)
	case uncleanElection:
		behind = s.leaveBehind()
	}
	s.awaitMomentOfFailure()
	s.fail()
	if s.plan.twice {
		// The lost broker may survive the first failure.
		s.recoverInPart(pick(s.rnd, lost, nil), behind)
		s.fail()
		behind = nil
	}
	if !s.recover(lost, behind, time.Now().Add(patience)) {
		s.Violation("%s: after %v, these partitions have no leader: %v", noRecovery, patience, s.leaderless())
		return false
	}
	return true
}

// leaveBehind stops a broker, and lets the others go on without it.
func (s *site) leaveBehind() *simulator.Node {
	n := pick(s.rnd, s.Nodes...)
	s.recordCommitted()
	if s.rnd.IntN(2) == 0 {
		n.Kill()
	} else {
		n.PowerOffLikeLinux(s.rnd)
	}
	s.Note("%s stays behind", n.Name())
	time.Sleep(simulator.SessionTimeout + between(s.rnd, time.Second, 5*time.Second))
	return n
}

// awaitMomentOfFailure returns while a request is being served: before a change of a disk, or a few messages after one.
func (s *site) awaitMomentOfFailure() {
	s.tripwire.arm(1 + s.rnd.IntN(10*len(s.Nodes)))
	s.tripwire.sleep(patience)
	s.tripwire.disarm()
	if s.rnd.IntN(2) == 0 {
		s.tripwire.release()
		time.Sleep(between(s.rnd, 1, 5*time.Millisecond))
	}
}

// fail ends all brokers and ZooKeeper at once. The clients are away from then on.
func (s *site) fail() {
	s.recordCommitted()
	for _, n := range s.Nodes {
		if s.plan.fault == killAll {
			n.Kill()
		} else {
			n.PowerOffLikeLinux(s.rnd)
		}
	}
	s.history.beginEra()
	for _, c := range slices.Concat(s.writers, s.readers) {
		c.away.Store(true)
		if s.rnd.IntN(2) == 0 {
			c.anew.Store(true)
			s.Note("%s will start anew", c.name)
		}
	}
	s.tripwire.release()
	if s.plan.fault == killAll {
		s.ZooKeeper.Stop()
	} else {
		s.ZooKeeper.PowerOff()
	}
	s.Note("the site fails")
}

// recordCommitted adds all to the history that is below the high watermark of a leader. Clients do not see the internal topics.
// It does not believe damaged disks.
func (s *site) recordCommitted(damaged ...*simulator.Node) {
	for tp, n := range s.leaders() {
		if n == nil || slices.Contains(damaged, n) {
			continue
		}
		log, found := n.Broker().Parts().Store.Log(tp)
		if !found {
			continue
		}
		highWatermark := log.HighWatermark()
		for b := range simulator.BatchesOf(simulator.LogOf(n.Disk, tp)) {
			if b.NextOffset() > highWatermark {
				break
			}
			for _, e := range s.entriesOf(tp, b) {
				s.history.addCommitted(e)
			}
		}
	}
}

// recoverInPart begins a recovery, and returns at the moment of the second failure. That is during the recovery or soon after it.
func (s *site) recoverInPart(lost, behind *simulator.Node) {
	deadline := time.Now().Add(between(s.rnd, time.Second, 30*time.Second))
	if s.rnd.IntN(3) > 0 {
		s.tripwire.arm(1 + s.rnd.IntN(400*len(s.Nodes)))
	}
	if s.recover(lost, behind, deadline) {
		s.pause(between(s.rnd, 1, 5*time.Second), deadline)
	}
	s.tripwire.disarm()
}

// pause sleeps. It returns false if the deadline or the tripwire has ended the sleep.
func (s *site) pause(d time.Duration, deadline time.Time) bool {
	left := time.Until(deadline)
	return left > 0 && s.tripwire.sleep(max(1, min(d, left))) && d < left
}

// comeback is the return of a broker, ZooKeeper or a client.
type comeback struct {
	after time.Duration
	name  string
	do    func()
}

// recover brings all back but the lost broker. If a broker is behind, the others return only when it leads. Both may be nil.
// It returns false if the deadline or the tripwire has ended the recovery.
func (s *site) recover(lost, behind *simulator.Node, deadline time.Time) bool {
	var early, late []comeback // before and after the partitions have leaders
	spread := pick(s.rnd, 10*time.Millisecond, 2*time.Second, 10*time.Second)
	if len(s.Nodes) > 1 {
		early = append(early, comeback{between(s.rnd, 0, spread), "ZooKeeper", s.ZooKeeper.Start})
	}
	for _, n := range s.Nodes {
		back := comeback{between(s.rnd, 0, spread), n.Name(), n.Start}
		switch {
		case n == lost:
		case behind == nil || n == behind:
			early = append(early, back)
		default:
			late = append(late, back)
		}
	}
	for _, c := range slices.Concat(s.writers, s.readers) {
		switch {
		case c == s.gone:
		case s.rnd.IntN(3) == 0:
			early = append(early, comeback{between(s.rnd, 0, spread), c.name, c.comeBack})
		default:
			late = append(late, comeback{between(s.rnd, 0, 3*time.Second), c.name, c.comeBack})
		}
	}
	if !s.play(early, deadline) {
		return false
	}
	if behind != nil {
		stopOperator := s.electUnclean(behind)
		defer stopOperator()
	}
	for len(s.leaders()) == 0 || len(s.leaderless()) > 0 {
		if !s.pause(250*time.Millisecond, deadline) {
			return false
		}
	}
	s.Note("all partitions have a leader")
	return s.play(late, deadline)
}

func (s *site) play(comebacks []comeback, deadline time.Time) bool {
	slices.SortStableFunc(comebacks, func(a, b comeback) int { return cmp.Compare(a.after, b.after) })
	began := time.Now()
	for _, c := range comebacks {
		if !s.pause(c.after-time.Since(began), deadline) {
			return false
		}
		s.Note("%s returns", c.name)
		c.do()
	}
	return true
}

// leaderless describes the partitions that no broker leads.
func (s *site) leaderless() (partitions []string) {
	for tp, n := range s.leaders() {
		if n != nil {
			continue
		}
		text := tp.String()
		if p, found := s.running()[0].Broker().Parts().View.Snapshot().Partition(tp); found {
			text += fmt.Sprintf(" (elected %d, ISR %v, ELR %v)", p.Leader, p.ISR, p.ELR)
		}
		partitions = append(partitions, text)
	}
	slices.Sort(partitions)
	return partitions
}

// electUnclean lets an operator ask a broker for unclean elections of all partitions, until stop is called.
func (s *site) electUnclean(n *simulator.Node) (stop func()) {
	operator := s.newClient("operator")
	s.Go(func() {
		defer operator.disconnect()
		for operator.sleep(2 * time.Second) {
			const unclean = 1
			// The recovery fails if no attempt succeeds.
			_, _ = ask[*kmsg.ElectLeadersResponse](operator, n.ID, &kmsg.ElectLeadersRequest{ElectionType: unclean, TimeoutMillis: 2000}, 1)
		}
	})
	return func() { close(operator.stop) }
}
