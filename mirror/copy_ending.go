package mirror

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
)

// copyEnding ends the copy of one mirrored partition that this broker leads. That is needed before a promotion, a drill or a fence.
type copyEnding struct {
	leadership   replica.Leadership
	stateAtStart mirrorconfig.State // the topic's state when this work began
	cancel       context.CancelFunc
	result       atomic.Pointer[endCopyResult] // nil before the first attempt
}

type endCopyResult struct {
	aborted           []mirrorstatus.Transaction // the transactions that were still open
	offsetBeforeDrill int64                      // the log end offset without the drill's records; set only while a drill starts
	err               error
}

// retryWaits are the pauses between the attempts to end a copy, or to prepare a truncation.
var retryWaits = backoff.Policy{First: 100 * time.Millisecond, Max: 5 * time.Second}

// run gives up the part of a lost tail that was not copied again, by skipping its offsets, and aborts the transactions that are still
// open. Before a promotion or a drill, it also makes the log durable. It retries until it succeeds or ctx ends. slots is a semaphore
// that limits how many partitions do this at a time.
func (e *copyEnding) run(ctx context.Context, slots *budget.Slots, logger *slog.Logger) {
	name := e.leadership.Partition().TopicPartition().String()
	var result endCopyResult
	for failures := 0; ; failures++ {
		if err := async.Sleep(ctx, retryWaits.After(failures)); err != nil {
			return
		}
		if err := slots.Acquire(ctx); err != nil {
			return
		}
		var aborted []producerstate.Producer
		err := e.leadership.GiveUpLostTail(ctx)
		if err == nil {
			aborted, err = e.leadership.EndMirror()
		}
		if err == nil {
			err = e.syncBeforeWrites()
		}
		if err == nil && e.stateAtStart == mirrorconfig.DrillStarting {
			result.offsetBeforeDrill, err = e.leadership.EndOffsetBeforeDrill() // only reads an end offset
		}
		slots.Release()
		for _, p := range aborted {
			logger.Warn("aborted a transaction that was open when the copy ended",
				"partition", name, "producer", p.ID, "firstOffset", p.TxnFirstOffset)
			result.aborted = append(result.aborted, mirrorstatus.Transaction{ProducerID: p.ID, FirstOffset: p.TxnFirstOffset})
		}
		result.err = err
		e.result.Store(new(result)) // publishes a copy, because the next attempt changes result
		if err == nil {
			return
		}
		if failures == 1 { // warn only once, at the second failed attempt
			logger.Warn("cannot end the copy of a partition; it will be tried again", "partition", name, "err", err)
		}
	}
}

// syncBeforeWrites flushes the log to disk before a promotion or a drill, but not for a fence. Once the topic takes writes,
// records that a crash loses would not be fetched from the source again.
func (e *copyEnding) syncBeforeWrites() error {
	log, err := e.leadership.Log()
	if err != nil {
		return err
	}
	isAboutToTakeWrites := log.MirrorState().IsStopping()
	if !isAboutToTakeWrites {
		return nil
	}
	return log.Flusher.Sync(log.EndOffset())
}

// describe derives the partition's status (mirrorstatus) from its topic's current state (mirrorconfig). e is nil before the work begins.
// Before a promotion or a drill, the status is Stopping until the copy has ended and all its records are committed, and
// then Ready.
func (e *copyEnding) describe(s *mirrorstatus.Partition, topicState mirrorconfig.State, log *commitlog.Log) {
	s.State = mirrorstatus.Stopping
	s.Reason = ""
	s.LagMS = 0
	if e == nil {
		return
	}
	result := e.result.Load()
	if result == nil {
		return
	}
	s.Aborted = result.aborted
	switch {
	case result.err != nil:
		s.Reason = result.err.Error()
	case topicState == mirrorconfig.Fenced:
		s.State = mirrorstatus.Fenced
		s.SourceEnd = -1 // unknown
	case topicState == mirrorconfig.Drill:
		s.State = mirrorstatus.Drill
	case topicState.IsOrdinary():
		s.State = mirrorstatus.Promoted
	case log.HighWatermark() < log.EndOffset():
		s.Reason = "too few replicas have the last records; start their brokers, or lower min.insync.replicas"
	case topicState == mirrorconfig.DrillStarting:
		s.State = mirrorstatus.Ready
		// In this state, s.Copied tells the controller at which offset the log must be truncated after the drill.
		s.Copied = result.offsetBeforeDrill
	default:
		s.State = mirrorstatus.Ready
	}
}
