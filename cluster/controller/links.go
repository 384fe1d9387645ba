package controller

import (
	"errors"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/election"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// This file acts on broken network links between brokers. Package failover reports those links, and proposes brokers to evict. Only
// the controller knows whether the partitions can do without such a broker. If they cannot, the broker may be demoted instead.
// docs/design/failover.md has the rules.
//
// All functions except LinksChanged run in the controller's event loop.

// LinksChanged passes the latest report of fail-over to the controller. It returns at once.
func (c *Controller) LinksChanged(report cluster.LinkReport) {
	c.inbox.links.Store(&report)
	c.inbox.put(func(e *events) { e.links = true })
}

// linkRepairer keeps partitions away from broken links.
type linkRepairer struct {
	*shared
	writer *stateWriter
}

// readLinks acts on the latest report. It evicts at most one broker. If the faults have changed, it chooses the demoted brokers anew.
func (t *term) readLinks() error {
	report := t.inbox.links.Load()
	if report == nil {
		return nil
	}
	changed := !t.st.links.SameFaults(*report)
	t.st.links = *report
	tried, err := t.repairer.evictUnneeded()
	if err != nil {
		return err
	}
	if tried {
		if err := t.readBrokers(); err != nil { // the broker's registration may be gone now
			return err
		}
	}
	if changed {
		t.repairer.demote()
		t.elector.rebalanceSoon() // a preferred replica may be able to lead again
	}
	return nil
}

// evictUnneeded goes through the evictions that the report proposes, and evicts the first broker that no partition needs. A
// partition needs a broker if too few in-sync replicas would be left without it. Further evictions wait for the next report.
// evictUnneeded reports whether it has tried an eviction.
func (r *linkRepairer) evictUnneeded() (tried bool, err error) {
	for _, e := range r.st.links.Evictions {
		id := e.Member.Broker
		hosted := r.st.hostedBy(id)
		if err := r.readMinInSync(hosted); err != nil { // election.Needs depends on min.insync.replicas
			return false, err
		}
		if slices.ContainsFunc(hosted, func(p *partition) bool { return election.Needs(r.st.forElection(p), id) }) {
			continue
		}
		err := r.zk.Members.Evict(r.ctx, r.st.links.Membership, e)
		// If the brokers have changed or the ZooKeeper session has expired, a new report follows, and no warning is needed.
		newReportFollows := errors.Is(err, zkmeta.ErrMembershipChanged) || errors.Is(err, session.ErrExpired)
		if err != nil && !newReportFollows {
			// Nothing is demoted here: the method demote chooses brokers by their broken links.
			r.logger.Warn("cannot evict a broker; it is demoted instead", "broker", id, "err", err)
		}
		return true, nil
	}
	return false, nil
}

// demote chooses the brokers that give up their leaderships. It queues the partitions on broken links for repair.
func (r *linkRepairer) demote() {
	before := r.st.demoted
	r.st.demoted = chooseDemoted(r.st.links.Links, r.st.leaderships)
	for _, id := range slices.Sorted(maps.Keys(r.st.demoted)) {
		if !before[id] && r.st.brokers[id] != nil {
			r.logger.Warn("a broker with broken links is demoted; it keeps the partitions that no other broker can take", "broker", id,
				"reachable", !r.st.links.Unreachable[id])
		}
	}
	for _, id := range slices.Sorted(maps.Keys(before)) {
		if !r.st.demoted[id] && r.st.brokers[id] != nil {
			r.logger.Info("a broker is no longer demoted", "broker", id)
		}
	}
	if r.st.hasBrokenLinks() {
		for _, p := range r.st.hostedBy(r.st.doubtfulBrokers()...) {
			r.st.queueLinkCheck(p)
		}
	}
}

func (s *state) hasBrokenLinks() bool { return !s.links.Links.AllWork() }

// doubtfulBrokers returns the brokers that are evicted, that the report calls faulty, or that are at either end of a broken link.
// Some may appear twice.
func (s *state) doubtfulBrokers() []int32 {
	ids := slices.Collect(maps.Keys(s.evicted))
	ids = slices.AppendSeq(ids, maps.Keys(s.links.Links.Faulty))
	for link := range s.links.Links.Broken {
		ids = append(ids, link.Low, link.High)
	}
	return ids
}

// queueLinkCheck queues a partition for linkRepairer.repair, if it may depend on a broken link or an evicted broker.
func (s *state) queueLinkCheck(p *partition) {
	isEvicted := func(id int32) bool {
		_, evicted := s.evicted[id]
		return evicted
	}
	hasFollowers := len(p.state.ISR) > 1 // a single in-sync replica needs no link to commit records
	if hasFollowers && (s.hasBrokenLinks() || slices.ContainsFunc(p.state.ISR, isEvicted)) {
		s.uncheckedLinks[p.TopicPartition] = p
	}
}

// repair handles the partitions that queueLinkCheck has queued. It moves their leaderships and shrinks their ISRs, where that
// lets them work despite broken links. It runs at the end of each step of the loop.
func (r *linkRepairer) repair() error {
	if len(r.st.uncheckedLinks) == 0 {
		return nil
	}
	partitions := inOrder(r.st.uncheckedLinks)
	oldLeaders := map[*partition]int32{}
	next := func(p *partition) (zkmeta.PartitionState, bool) {
		if !p.inUse() || !r.st.isCurrent(p) { // it has no state yet, or its topic is being deleted or is gone
			return p.state, false
		}
		oldLeaders[p] = p.state.Leader
		return r.st.choose(p, election.Event{Kind: election.LinksBroken})
	}
	notifyBrokers := func(b *brokerUpdates, p *partition) {
		if p.state.Leader != oldLeaders[p] {
			r.st.resetLeaderStatus(p) // the new leader may have to confirm that it leads
		}
		b.announce(p)
	}
	err := r.writer.update(partitions, next, notifyBrokers)
	r.st.uncheckedLinks = map[protocol.TopicPartition]*partition{}
	return err
}
