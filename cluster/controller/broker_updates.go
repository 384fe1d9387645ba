package controller

import "github.com/gracchus-mq/gracchus/protocol"

// brokerUpdates collects the updates for all brokers from one state change, like Kafka's
// ControllerBrokerRequestBatch. Each outbox is then locked only once.
type brokerUpdates struct {
	roles  map[int32][]role
	stops  map[int32][]entry[protocol.TopicPartition, stop]
	states []*partitionUpdate
}

// addLeaderAndISR adds a LeaderAndIsr update for the replicas in to, and an UpdateMetadata
// update for all brokers. If isNew is set, those replicas may create the log, in any log
// directory. Replicas that a reassignment adds may do so in any case.
func (b *brokerUpdates) addLeaderAndISR(st *state, p *partition, to []int32, isNew bool) {
	u := st.updateFor(p)
	if b.roles == nil {
		b.roles = map[int32][]role{}
	}
	for _, id := range to {
		b.roles[id] = append(b.roles[id], role{u, isNew || p.isNewOn(id)})
	}
	b.states = append(b.states, u)
}

// addState adds an UpdateMetadata update for all brokers.
func (b *brokerUpdates) addState(st *state, p *partition) {
	b.states = append(b.states, st.updateFor(p))
}

// addStop adds a StopReplica update for one replica.
func (b *brokerUpdates) addStop(id int32, tp protocol.TopicPartition, s stop) {
	if b.stops == nil {
		b.stops = map[int32][]entry[protocol.TopicPartition, stop]{}
	}
	b.stops[id] = append(b.stops[id], entry[protocol.TopicPartition, stop]{tp, s})
}

// enqueue moves the updates to the brokers' outboxes. A broker that is not live has no
// outbox. It receives the whole state when it registers.
func (b *brokerUpdates) enqueue(st *state) {
	if len(b.roles)+len(b.stops)+len(b.states) == 0 {
		return
	}
	for id, to := range st.brokers {
		to.send(func(updates *pendingUpdates) {
			for _, r := range b.roles[id] {
				updates.addRole(r.partitionUpdate, r.isNew)
			}
			for _, u := range b.states {
				updates.addState(u)
			}
			for _, s := range b.stops[id] {
				updates.addStop(s.key, s.value)
			}
		})
	}
}
