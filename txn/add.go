package txn

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
)

// add handles a request that adds partitions to the transaction. It begins a transaction if none is open.
func (t *transaction) add(now time.Time, r *request, fx *effects) {
	err := t.checkProducer(r.producerID, r.epoch)
	switch {
	case err != nil:
		respond(fx, r, err)
	case t.busy(): // an earlier change of state, or the markers of the last transaction, are still being written
		t.waitForTransition(now, r, fx)
	case t.is(mustAbort): // the transaction is doomed
		respond(fx, r, abortableError(r.version2))
	case t.state == Ongoing && t.contains(r.partitions...):
		respond(fx, r, nil)
	case !t.mayGrow(r.partitions, fx): // the coordinator lacks the memory; the error makes the producer retry
		respond(fx, r, kerr.CoordinatorNotAvailable)
	default:
		to := t.logValue
		to.state = Ongoing
		to.setVersion2(r.version2)
		all := slices.Concat(t.partitions, r.partitions)
		to.partitions = sorted(all) // also removes duplicates
		if t.state != Ongoing {
			to.startMS = now.UnixMilli()
			t.beganHere = true
		}
		t.transitionTo(now, to, r, fx)
	}
}

// verify checks that the partitions are in the transaction (KIP-890), and sets the Err of each that
// is not. A returned error applies to all partitions. A partition whose addition is not durable yet
// does not count, because the producer may not write to it before it has the response.
func (t *transaction) verify(producerID int64, epoch int16, partitions []Verified) error {
	if t.state == Dead {
		return errIDMapping
	}
	if t.isOutdatedFor(producerID, epoch) {
		return errAbortable
	}
	if err := t.checkProducer(producerID, epoch); err != nil {
		return err
	}
	if t.is(mustAbort) {
		return errAbortable
	}
	if t.state.prepared() { // the transaction is being committed or aborted
		return errConcurrent
	}
	for i := range partitions {
		if !t.contains(partitions[i].TopicPartition) {
			partitions[i].Err = kerr.TransactionAbortable
		}
	}
	return nil
}

// Verified is a partition to verify, and the result.
type Verified struct {
	protocol.TopicPartition
	Err error // kerr.TransactionAbortable if it is not in the transaction
}
