package controller

import (
	"errors"
	"slices"

	"github.com/gracchus-mq/gracchus/zkmeta"
)

// begin reads the cluster's state and starts the term, in the same order as Kafka's controller.
func (t *term) begin() error {
	steps := []func() error{
		t.setUpFeatures,
		t.dropNotifications, // they were for earlier controllers, and t.load reads everything
		t.load,
		t.loadEvicted,
		t.deleter.readRequests, // comes before the elections, so that deleted topics get no leaders
		t.startOutboxes,
		t.elector.renewEpochs, // raises the epochs of leaders that restarted while there was no controller
		t.startReplicas,
		t.readLinks,
		t.writer.checkAllELRs,     // min.insync.replicas may have changed
		t.mover.readZnodeRequests, // the reassignments that old tools have requested
		t.deleter.resume,
		t.elector.electPreferredFromZnode,
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	t.elector.rebalanceAfter(firstRebalance)
	t.tasks.schedule()
	return nil
}

// setUpFeatures marks the /feature znode as enabled, and gives it the current format (KIP-584). If the znode has finalized
// features, it stays as it is. The controller adds none, because a Kafka broker that does not know one of them would stop.
func (t *term) setUpFeatures() error {
	const currentFormat = 2
	f, _, exists, err := t.zk.Cluster.Feature(t.ctx, nil)
	var malformed *zkmeta.MalformedError
	switch {
	case errors.As(err, &malformed):
		t.logger.Error("cannot parse the /feature znode; it stays as it is", "err", err)
		return nil
	case err != nil:
		return err
	case exists && f.Enabled && f.Version == currentFormat:
		return nil
	case len(f.Features) > 0:
		t.logger.Warn("the /feature znode has an older format and finalized features; it stays as it is", "features", f.Features)
		return nil
	}
	_, err = t.zk.Cluster.SetFeature(t.ctx, zkmeta.Feature{Version: currentFormat, Enabled: true})
	return err
}

// startOutboxes starts the outbox of each broker, with the live brokers as its first update. updateLiveBrokers also calls
// publish, so other goroutines see the term from then on.
func (t *term) startOutboxes() error {
	const justRegistered = false
	for _, b := range t.st.brokers {
		t.startOutbox(b, justRegistered)
	}
	t.updateLiveBrokers()
	return nil
}

// startReplicas elects missing leaders and sends every live broker the state of all
// partitions. Then it removes offline replicas from the ISRs.
//
// The elections come first, so that the first updates already contain their results. The outboxes send no partition until
// informAll has run, because a broker that has just started needs all partitions together.
func (t *term) startReplicas() error {
	var absent []int32
	for id := range t.st.assigned {
		if t.st.brokers[id] == nil {
			absent = append(absent, id)
		}
	}
	affected := t.st.hostedBy(absent...)
	if err := t.replaceOfflineLeaders(affected); err != nil {
		return err
	}
	t.informAll()
	if _, err := t.shrinkISRs(affected, t.st.deadOrDirFailed); err != nil {
		return err
	}
	t.deleter.block(t.st.deadOrDirFailed) // topic deletions must wait for the offline replicas
	return nil
}

// informAll gives all brokers the first updates of the term: their roles, and the whole state.
func (t *term) informAll() {
	const mayCreateLog = false // the partitions exist already, so their replicas should have logs
	var first brokerUpdates
	for _, topic := range t.st.topicsInOrder() {
		for _, p := range inOrder(topic.partitions) {
			if p.inUse() {
				first.addRoles(p, p.assignment.Replicas, mayCreateLog)
			}
		}
	}
	var partitionsToOmit map[*partition]bool // none
	whole := t.encodeWholeState(partitionsToOmit, t.isProbablyOutdatedOnBrokers)
	for id, b := range t.st.brokers {
		b.editOutbox(func(updates *pendingUpdates) { updates.begin(whole, first.roles[id]) })
	}
}

// isProbablyOutdatedOnBrokers selects the partitions that brokers get first. Brokers often know most other states already, and get
// those only if checksums show that they differ.
func (t *term) isProbablyOutdatedOnBrokers(p *partition) bool {
	if p.state.ControllerEpoch == t.claim.Epoch { // this term has written the state
		return true
	}
	// An absent broker is usually the last controller, so nobody has told the other brokers that its replicas are offline.
	absent := func(id int32) bool { return t.st.brokers[id] == nil }
	return p.state.Leader != zkmeta.NoLeader && slices.ContainsFunc(p.state.ISR, absent)
}
