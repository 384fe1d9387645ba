package controller

import (
	"slices"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/updatemetadata"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// onBrokerStartup sends the states of all partitions to the new brokers, and tells all other brokers about them.
// Then it elects leaders for partitions that have none, and resumes deletions.
func (t *term) onBrokerStartup(started []zkmeta.LiveBroker) error {
	if err := t.admit(started); err != nil {
		return err
	}
	var ids []int32
	for _, b := range started {
		ids = append(ids, b.ID)
		delete(t.st.evicted, b.ID)
		t.logger.Info("a broker has registered", "broker", b.ID, "broker epoch", b.Epoch)
		t.st.brokers[b.ID] = &broker{LiveBroker: b, offline: map[protocol.TopicPartition]bool{}}
		const justRegistered = true
		t.startOutbox(t.st.brokers[b.ID], justRegistered)
	}
	t.updateLiveBrokers()
	t.informStarted(ids)
	t.st.queueAllMoves() // reassignments may have waited for these brokers
	if err := t.electLeaderless(); err != nil {
		return err
	}
	return t.deleter.retry(ids)
}

// startOutbox starts the outbox of a broker. justRegistered is false for the brokers that were live when the term began.
//
// The states of the partitions are added later, by pendingUpdates.begin. Until then, a broker that has just registered is sent
// nothing. It knows no topic yet, so metadata without topics would make its clients believe that the topics do not exist. Any other
// broker is sent the list of live brokers meanwhile.
func (t *term) startOutbox(b *broker, justRegistered bool) {
	if _, ok := cluster.EndpointOf(b.LiveBroker, t.cfg.Listener); !ok {
		t.logger.Error("a broker does not have the controller's listener, so the controller cannot send it requests; "+
			"add the listener to the broker's configuration", "broker", b.ID, "listener", t.cfg.Listener)
		return
	}
	b.outbox = &outbox{
		broker:  b.ID,
		header:  updatemetadata.Header{ControllerID: t.claim.BrokerID, ControllerEpoch: t.claim.Epoch, BrokerEpoch: b.Epoch},
		sender:  t.sender,
		backoff: t.cfg.ResendBackoff,
		logger:  t.logger,
		brokers: newBrokerSet(nil, ""), // empty, until updateLiveBrokers sets it
		updates: pendingUpdates{
			broker:          b.ID,
			inParts:         b.MetadataInParts,
			batchPartitions: t.cfg.batchPartitions,
			justRegistered:  justRegistered,
		},
		report: func(r brokerResponse) {
			if len(r.roles)+len(r.stops) > 0 {
				t.inbox.put(func(e *events) { e.responses = append(e.responses, r) })
			}
		},
	}
	b.outbox.start(t.ctx, &t.wg)
}

// editOutbox lets change add to the updates that wait in the broker's outbox. It does nothing if the broker has no outbox.
func (b *broker) editOutbox(change func(updates *pendingUpdates)) {
	if b.outbox != nil {
		b.outbox.add(change)
	}
}

// informStarted queues the updates that are due because the brokers in ids have just registered.
func (t *term) informStarted(ids []int32) {
	hosted := t.st.hostedBy(ids...)
	roles := rolesByBroker(hosted, ids) // first, because announceOnlineReplicas removes entries from hosted
	t.announceOnlineReplicas(hosted)
	t.queueFirstUpdates(ids, roles)

	// Reassignments may have taken replicas away from the new brokers while these were offline.
	var stops brokerUpdates
	t.mover.deleteRemovedReplicasOn(&stops, ids)
	stops.enqueue(t.st)
}

// announceOnlineReplicas tells the brokers that these partitions have fewer offline replicas. The outboxes of brokers that have just
// registered take no states yet. The function filters partitions in place.
func (t *term) announceOnlineReplicas(partitions []*partition) {
	// A partition is "deferred" while its topic is still being created. It is sent later, with the rest of that topic.
	updates := brokerUpdates{states: t.creator.withoutDeferred(partitions)}
	updates.enqueue(t.st)
}

// queueFirstUpdates gives each new broker the topics that are being deleted, the whole state, and its roles. From then on, its outbox
// takes all updates.
func (t *term) queueFirstUpdates(ids []int32, roles map[int32][]role) {
	beingDeleted := t.deleter.storedPartitions() // those with a state in ZooKeeper; brokers have not heard of any others
	_, deletions := t.st.changesOf(beingDeleted) // the first result is for topics that stay, so it is empty here
	whole := t.currentWholeState()
	for _, id := range ids {
		t.st.brokers[id].editOutbox(func(pending *pendingUpdates) {
			pending.states.deletions = slices.Clone(deletions)
			pending.begin(whole, roles[id])
		})
	}
}

// rolesByBroker returns, for each broker in ids, the roles of its replicas of these partitions.
func rolesByBroker(partitions []*partition, ids []int32) map[int32][]role {
	var updates brokerUpdates
	for _, p := range partitions {
		replicas := lists.Filter(ids, func(id int32) bool { return slices.Contains(p.assignment.Replicas, id) })
		const mayCreateLog = false // the replicas were assigned earlier
		updates.addRoles(p, replicas, mayCreateLog)
	}
	return updates.roles
}
