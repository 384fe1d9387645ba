package machine

import (
	"math"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

const (
	minBackoff = 20 * time.Millisecond
	maxBackoff = time.Second
)

// lane is the state of this leader's attempts to send the queue of one target partition. The queue is stored in the log, but the
// lane is not.
//
// An active lane is in exactly one of the dispatcher's lists (runnable, committing, paused), or waits for the result of an effect.
type lane struct {
	target protocol.TopicPartition
	active bool // false once the dispatcher has found the queue empty

	inspection inspectionState

	next state.Batch // the producer id, epoch and sequence number of the next new batch

	built         builtBatch // the encoded batch, until it is sent
	batchBytes    int        // the size of the batch that is built or sent
	bytesUnderWay *int       // the counter that includes batchBytes: dispatcher.firstAttemptBytes or dispatcher.retryBytes
	builtMS       int64      // when the batch was built; its records have this timestamp
	// awaitedHighWatermark must be reached before the open batch is sent. It is 0 until the batch's opening is in the log.
	awaitedHighWatermark int64
	// queueLenAtSend is the queue's length when the last Send began. If the target turns out not to exist, only that many
	// records are rejected.
	queueLenAtSend int

	// The target has not taken the first rejectedCount records of the queue. They normally go to the failed topic.
	rejectedCount int
	rejectReason  Outcome

	// A refused record is stuck if it cannot go to that topic, for example because that is the topic that has refused it. It stays
	// in its queue, and other records overtake it.
	stuck               map[state.Queued]bool
	failedOnStuckRecord bool  // the last attempt has failed only because of a stuck record
	stuckSize           int32 // the size of that record

	maxBytes, maxRecords int // the current limits of a batch; they shrink after a refusal
	batchesSinceResize   int // the batches that were written since maxBytes changed

	err            error
	failingSinceMS int64
	backoff        time.Duration
	retryAtMS      int64 // when the back-off ends
}

// takeSequence returns the producer id, epoch and sequence number for a new batch of count records. ok is false if the lane has
// used up its epochs and needs a new producer id.
func (l *lane) takeSequence(producerID int64, count int) (b state.Batch, ok bool) {
	if l.next.ProducerID != producerID {
		l.next = state.Batch{ProducerID: producerID}
	}
	if l.next.Epoch == math.MaxInt16 {
		return b, false
	}
	b = l.next
	b.Count = count
	l.next.Sequence += int32(count)
	if l.next.Sequence > math.MaxInt32-2*maxBatchRecords { // begin a new epoch well before the sequence number overflows
		l.restart()
	}
	return b, true
}

// restart begins a new producer epoch, mainly after a batch that was not written. That batch's
// sequence numbers are never used again. Once the target has seen the new epoch, it refuses a late
// attempt of the old batch.
func (l *lane) restart() {
	l.next.Epoch = min(l.next.Epoch, math.MaxInt16-1) + 1 // stays at MaxInt16, which takeSequence refuses
	l.next.Sequence = 0
}

// blameTarget notes that the last failure concerns the whole target, and not just particular records.
func (l *lane) blameTarget() { l.failedOnStuckRecord = false }

// wouldAccept guesses whether the target of a failing lane would accept a new record of the given size.
func (l *lane) wouldAccept(size int32) bool {
	if !l.failedOnStuckRecord {
		return false // the failure concerns the whole target
	}
	// If the target has objected to the stuck record's contents, another record is probably fine. If it has objected to the
	// size, a much smaller record is.
	contentsWereAtFault := l.rejectReason == Refused // the other outcome that makes a record stuck is TooLarge
	isMuchSmaller := size < l.stuckSize/2            // the lane does not know the target's limit, so leave a margin
	return contentsWereAtFault || isMuchSmaller
}

// backOff records a failed attempt, and sets the time of the next one.
func (l *lane) backOff(err error, nowMS int64) {
	l.err = err
	if l.failingSinceMS == 0 {
		l.failingSinceMS = nowMS
	}
	l.backoff = backoff.Policy{First: minBackoff, Max: maxBackoff}.Next(l.backoff)
	l.retryAtMS = nowMS + l.backoff.Milliseconds()
}
