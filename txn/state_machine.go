package txn

import (
	"time"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol"
)

// action is an effect of a step of a transactional id's state machine, other than a write. Either
// respond and result are set, or exactly one of the other fields.
type action struct {
	// respond responds to a request with result.
	respond func(InitResult)
	result  InitResult
	// writeMarkers is a transaction whose markers have to be written. Its state is PrepareCommit or
	// PrepareAbort, and is in the log.
	writeMarkers *logValue
	// needsProducerID is a request that has to be handled again with a new producer id.
	needsProducerID *request
	// again is a request that has reached a state machine that is no longer in use (Dead). Its id has to be looked up again.
	again *request
	// timedOut is a transaction that is being aborted because of its timeout.
	timedOut *timedOutTransaction
}

// The following methods make transaction a coordinator.StateMachine.

// Loaded is called after the state was read from the log. If the transaction was prepared, its markers still have to be written.
func (t *transaction) Loaded(now time.Time, fx *effects) {
	switch {
	case t.state.prepared():
		fx.Do(action{writeMarkers: new(t.logValue)})
	case t.unwritten: // the load has changed the state because of a gap; write it, so that the next load need not decide again
		pending := t.transitionTo(now, t.logValue, nil, fx)
		pending.to.updateMS = t.updateMS // an idle id stays idle, and expires at the same time
	}
}

// Resign is called when this broker stops being the id's coordinator. It responds to all waiting requests with kerr.NotCoordinator,
// including the request whose change of state is being written.
func (t *transaction) Resign(_ time.Time, fx *effects) {
	if c := t.pendingTransition; c != nil && c.request != nil {
		respond(fx, c.request, errNotCoordinator)
	}
	for _, r := range t.waiting {
		respond(fx, r, errNotCoordinator)
	}
	t.pendingTransition = nil
	t.waiting = nil
	t.state = Dead
	t.nextTick = time.Time{}
}

func (t *transaction) NextTick() time.Time { return t.nextTick }

func (t *transaction) Dead() bool { return t.state == Dead }

// ongoingLabel is the label of the ids whose transaction can time out. The runtime indexes the ids by their labels, so that the
// scan for timeouts need not visit the other ids.
const ongoingLabel = "ongoing"

var ongoingLabels = []string{ongoingLabel}

// labels returns the labels under which the runtime indexes the id.
func (t *transaction) labels() []string {
	if t.state == Ongoing {
		return ongoingLabels
	}
	return nil
}

// labelRevision returns a number that changes whenever the labels change. The runtime then calls labels again.
func (t *transaction) labelRevision() uint64 {
	if t.state == Ongoing {
		return 1
	}
	return 0
}

func (t *transaction) Usage() coordinator.Usage {
	return coordinator.Usage{Bytes: t.memory(), Requests: len(t.waiting)}
}

// SetRoom sets by how much the state may grow in the next step.
func (t *transaction) SetRoom(room coordinator.Usage) { t.room = room }

// These are the bytes of memory for a transactional id and for each of its partitions, without their names. TestMemorySize
// compares the numbers with the heap.
const (
	idBytes        = 500
	partitionBytes = 40
)

// memory is what the id takes in memory, in bytes, including partitions that are being added.
func (t *transaction) memory() int {
	partitions := t.partitions
	if t.pendingTransition != nil && len(t.pendingTransition.to.partitions) > len(partitions) {
		partitions = t.pendingTransition.to.partitions
	}
	return idBytes + len(t.id) + partitionsSize(partitions)
}

// partitionsSize estimates the memory of sorted partitions, in bytes. It counts the name of each topic once.
func partitionsSize(partitions []protocol.TopicPartition) (n int) {
	for i, tp := range partitions {
		n += partitionBytes
		if i == 0 || partitions[i-1].Topic != tp.Topic {
			n += len(tp.Topic)
		}
	}
	return n
}

// mayGrow reports whether there is memory to add partitions to the transaction. If not, it records
// the refusal in fx.
func (t *transaction) mayGrow(partitions []protocol.TopicPartition, fx *effects) bool {
	fx.NoRoom = partitionsSize(partitions) > t.room.Bytes
	return !fx.NoRoom
}
