package controller

import "github.com/gracchus-mq/gracchus/protocol"

// brokerUpdates collects the updates for all brokers from one state change, like Kafka's ControllerBrokerRequestBatch. enqueue
// then moves them to each broker's outbox. Each outbox is thus locked only once.
type brokerUpdates struct {
	roles  map[int32][]role // by broker id
	stops  map[int32][]entry[protocol.TopicPartition, stop]
	states []*partition // for UpdateMetadata, to all brokers
}

// announce adds the new state of an existing partition: LeaderAndIsr for all of its replicas, and UpdateMetadata for all brokers.
func (b *brokerUpdates) announce(p *partition) {
	const mayCreateLog = false // the replicas should have their logs already
	b.addRolesAndState(p, p.assignment.Replicas, mayCreateLog)
}

func (b *brokerUpdates) addRolesAndState(p *partition, replicas []int32, mayCreateLog bool) {
	b.addRoles(p, replicas, mayCreateLog)
	b.addState(p)
}

// addRoles adds a LeaderAndIsr update for these replicas. If mayCreateLog is set, they may create the log, in any log directory.
// Replicas that a reassignment adds may do so even without it.
func (b *brokerUpdates) addRoles(p *partition, replicas []int32, mayCreateLog bool) {
	if b.roles == nil {
		b.roles = map[int32][]role{}
	}
	common := newSharedRole(p)
	for _, id := range replicas {
		b.roles[id] = append(b.roles[id], role{sharedRole: common, mayCreateLog: mayCreateLog || p.isNewOn(id)})
	}
}

// addState adds an UpdateMetadata update for all brokers. They get the state that the partition has when enqueue is called.
func (b *brokerUpdates) addState(p *partition) { b.states = append(b.states, p) }

func (b *brokerUpdates) addStop(id int32, tp protocol.TopicPartition, s stop) {
	if b.stops == nil {
		b.stops = map[int32][]entry[protocol.TopicPartition, stop]{}
	}
	b.stops[id] = append(b.stops[id], entry[protocol.TopicPartition, stop]{tp, s})
}

// enqueue moves the updates to the outboxes of the live brokers. Any other broker receives the whole state when it registers.
func (b *brokerUpdates) enqueue(st *state) {
	if len(b.roles)+len(b.stops)+len(b.states) == 0 {
		return
	}
	// Encode the states once for all brokers, as one change for each topic. Each change gets the new updateNumber.
	st.updateNumber++
	changes, deletions := st.changesOf(b.states)
	partitionCount := 0
	for _, c := range changes {
		partitionCount += c.partitions.Count
	}
	for id, receiver := range st.brokers {
		receiver.editOutbox(func(pending *pendingUpdates) {
			if !pending.initialStateQueued { // the broker's first whole state will include these updates
				return
			}
			for _, r := range b.roles[id] {
				// A broker must learn that it leads before it tells clients so. The changes for UpdateMetadata are numbered. This
				// partition's changes from the current number on must wait until the role has been sent.
				r.firstBlockedChange = st.updateNumber
				pending.addRole(r)
			}
			pending.states.add(changes, partitionCount)
			pending.states.addDeletions(deletions)
			for _, s := range b.stops[id] {
				pending.addStop(s.key, s.value)
			}
		})
	}
}

// replaceBacklogs handles brokers that do not respond, or respond too slowly. If a broker's pending changes have grown to
// more than twice the size of the whole state, they are replaced by the whole state. That bounds their memory. The error is
// always nil; the controller's loop needs this signature.
func (t *term) replaceBacklogs() error {
	var whole *wholeState
	for _, b := range t.st.brokers {
		if b.outbox == nil { // the broker lacks the controller's listener, and so gets no requests
			continue
		}
		// batchPartitions is the size of one request. It is added so that a small cluster tolerates a backlog of that size.
		if b.outbox.pendingPartitions() <= 2*t.st.partitions+t.cfg.batchPartitions {
			continue
		}
		if whole == nil {
			whole = t.currentWholeState()
		}
		b.editOutbox(func(pending *pendingUpdates) { pending.replaceStates(whole) })
	}
	return nil
}
