package txn

import (
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// This file passes requests to the state machine of a transactional id, and queues them while the id is busy.

const (
	// maxWait is how long a request waits while its transactional id is busy writing markers or a
	// change of its state. Kafka instead responds with CONCURRENT_TRANSACTIONS at once, after which
	// clients sleep and try again.
	maxWait = time.Second
	// maxBatchedWait replaces maxWait for requests from other brokers. A broker batches several
	// transactions in one request, and one busy transaction must not hold up the others for long.
	maxBatchedWait = 50 * time.Millisecond
	// maxRequestsPerID is how many requests may wait for one transactional id.
	// maxRequestsInTotal is how many may wait for all ids together.
	maxRequestsPerID   = 16
	maxRequestsInTotal = 4096
)

type op int8

const (
	opInit op = iota // InitProducerId
	opAdd            // AddPartitionsToTxn
	opEnd            // EndTxn
	opDoom           // a partition has a gap; see doom
)

// request is a request about one transactional id.
type request struct {
	op                op
	id                string
	producerID        int64 // for opInit it may be NoProducerID
	epoch             int16
	timeoutMS         int32                     // only for opInit
	minProducerID     int64                     // only for opInit; see InitRequest.OldProducers
	fetchedProducerID int64                     // for opInit and opEnd: an unused producer id fetched for this request, or NoProducerID
	partitions        []protocol.TopicPartition // for opAdd and opDoom; sorted
	commit            bool                      // only for opEnd
	version2          bool                      // for opAdd and opEnd: the transaction follows version 2 (KIP-890)
	batched           bool                      // it waits at most maxBatchedWait
	beganBeforeMS     int64                     // only for opDoom: a transaction that began later has lost nothing
	respond           func(InitResult)          // all kinds of request use this result type, although some need only its Err

	deadline time.Time // when the request has waited long enough; zero before it waits
}

func (t *transaction) handle(now time.Time, r *request, fx *effects) {
	switch {
	case t.state == Dead:
		fx.Do(action{again: r}) // the id was removed or has moved, so ask the coordinator to look it up again
	case r.op == opInit:
		t.init(now, r, fx)
	case r.op == opDoom:
		t.doom(now, r, fx)
	case t.isOutdatedFor(r.producerID, r.epoch):
		t.handleOutdated(now, r, fx)
	case r.op == opAdd:
		t.add(now, r, fx)
	case r.version2: // the remaining cases are opEnd
		t.endVersion2(now, r, fx)
	default:
		t.end(now, r, fx)
	}
}

// respond responds to a request that has failed, or whose only result is success.
func respond(fx *effects, r *request, err error) {
	fx.Do(action{respond: r.respond, result: InitResult{ProducerID: NoProducerID, Epoch: NoEpoch, Err: err}})
}

// checkProducer returns an error if the request is not from the id's present producer:
// kerr.InvalidProducerIDMapping or ProducerFenced.
func (t *transaction) checkProducer(producerID int64, epoch int16) error {
	switch {
	case t.isNextProducer(producerID, epoch): // counts as the present producer
	case !t.inLog || producerID != t.producerID: // an id without a record in the log has no producer yet
		return errIDMapping
	case epoch != t.epoch:
		return errFenced
	}
	return nil
}

// isNextProducer reports whether the producer id and epoch are the new ones that EndTxn has handed out. In version 2, each
// transaction uses up an epoch. After the last epoch, EndTxn gives the producer a new producer id, with epoch 0. The producer is
// allowed to use the new id at once, although t.producerID changes only after the markers have been written.
func (t *transaction) isNextProducer(producerID int64, epoch int16) bool {
	hasNextID := t.state.prepared() && t.version2 && t.nextID != NoProducerID
	return hasNextID && producerID == t.nextID && epoch == 0
}

// waitForTransition keeps a request until the id is not busy. It refuses the request if it has
// waited too long, or if too many others wait.
func (t *transaction) waitForTransition(now time.Time, r *request, fx *effects) {
	if r.deadline.IsZero() {
		r.deadline = now.Add(maxWait)
		if r.batched {
			r.deadline = now.Add(maxBatchedWait)
		}
	}
	// t.room.Requests says how many more requests may wait, for all ids together. It is only a copy: the coordinator computes the
	// number anew before it passes an event to t.
	tooManyWait := len(t.waiting) >= maxRequestsPerID || t.room.Requests <= 0
	if tooManyWait || !r.deadline.After(now) {
		respond(fx, r, errConcurrent)
		return
	}
	t.room.Requests--
	t.waiting = append(t.waiting, r)
	t.tickAt(r.deadline) // sets a timer, which leads to refuseExpired
}

// retryWaiting handles the waiting requests again, in their order, after a change of the id's state. A request that still finds the
// id busy waits again, with its old deadline.
func (t *transaction) retryWaiting(now time.Time, fx *effects) {
	waiting := t.waiting
	t.waiting = nil
	t.room.Requests += len(waiting) // so that these requests find room if they must wait again
	for _, r := range waiting {
		t.handle(now, r, fx)
	}
}

// refuseExpired refuses the requests that have waited long enough.
func (t *transaction) refuseExpired(now time.Time, fx *effects) {
	stillWaiting := t.waiting[:0]
	for _, r := range t.waiting {
		if r.deadline.After(now) {
			stillWaiting = append(stillWaiting, r)
		} else {
			respond(fx, r, errConcurrent)
		}
	}
	clear(t.waiting[len(stillWaiting):])
	t.waiting = stillWaiting
}
