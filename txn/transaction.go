package txn

import (
	"math"
	"time"

	"github.com/gracchus-mq/gracchus/coordinator"
)

// NoProducerID and NoEpoch stand for no producer.
const (
	NoProducerID int64 = -1
	NoEpoch      int16 = -1
)

// Version2 is the level of transaction.version at which each transaction has its own epoch, and
// leaders add partitions to it (KIP-890, part two).
const Version2 = 2

// maxProducerEpoch is the highest epoch that a producer gets. The epoch above it is reserved for fencing
// that producer.
const maxProducerEpoch int16 = math.MaxInt16 - 1

// fencingEpoch is that reserved epoch.
const fencingEpoch = maxProducerEpoch + 1

// transaction is the state of one transactional id: its producer, and the transaction that is
// open or was the last.
//
// It is a pure state machine; see coordinator.StateMachine. Timers are stored as deadlines, and nextTick says when Tick is due.
//
// The state always matches the log. A request therefore does not change the state directly, but writes the new state as a
// transition. When that record is durable, Written changes the state, and the request gets its response. At most one transition is
// under way at a time.
type transaction struct {
	id     string
	limits *Limits

	logValue      // the state in the log
	inLog    bool // the log has a record of the id
	// The previous producer id and epoch. A producer sends them when it repeats a request whose
	// response was lost: an InitProducerId (KIP-360) or a version 2 EndTxn. After the id has been loaded from the log, they are
	// known only if its last record prepares or completes a version 2 transaction; see loadedTransaction.
	previousProducerID int64
	previousEpoch      int16

	unwritten bool // the load has changed the state because of a gap, and the log lacks the change; see outdated.go
	beganHere bool // this coordinator has begun the open transaction, so startMS is a time of its own clock

	pendingTransition *transition // nil if no transition is being written
	waiting           []*request  // requests that wait until the id is not busy
	nextTick          time.Time   // when Tick is due; zero is never

	room coordinator.Usage // the bytes and requests that the id may still add; SetRoom sets it before each step
}

// newTransaction returns a transactional id that is not in the log.
func newTransaction(id string, limits *Limits) *transaction {
	return &transaction{
		id:                 id,
		limits:             limits,
		logValue:           logValue{producerID: NoProducerID, epoch: NoEpoch, startMS: -1},
		previousProducerID: NoProducerID,
		previousEpoch:      NoEpoch,
		room:               coordinator.Usage{Bytes: math.MaxInt, Requests: math.MaxInt},
	}
}

// busy reports whether no transition is possible now.
func (t *transaction) busy() bool { return t.pendingTransition != nil || t.state.prepared() }

// epochsAreUsedUp reports whether the producer can get no higher epoch. It then goes on with a new producer id, in epoch 0.
func (t *transaction) epochsAreUsedUp() bool { return t.epoch >= maxProducerEpoch }

// Tick writes a failed transition again if its retry is due, and refuses the requests that have waited too long. Then it computes
// nextTick from the remaining deadlines. An early call does no harm.
func (t *transaction) Tick(now time.Time, fx *effects) {
	if tr := t.pendingTransition; tr != nil && !tr.retryAt.IsZero() && !tr.retryAt.After(now) {
		tr.retryAt = time.Time{}
		fx.Write(tr)
	}
	t.refuseExpired(now, fx)
	t.nextTick = time.Time{}
	if tr := t.pendingTransition; tr != nil && !tr.retryAt.IsZero() {
		t.tickAt(tr.retryAt)
	}
	for _, r := range t.waiting {
		t.tickAt(r.deadline)
	}
}

func (t *transaction) tickAt(at time.Time) {
	if t.nextTick.IsZero() || at.Before(t.nextTick) {
		t.nextTick = at
	}
}
