package storage

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// flusher syncs the logs of one directory in the background. It syncs what flush.ms requires. It also syncs old data, so that recovery
// has little to do after a crash. It runs one fsync at a time. More would not make the disk faster, and would delay the fsyncs that
// acknowledgements wait for.
//
// Appends do not wake the flusher. It polls the logs that are not idle, often enough for the smallest flush.ms.
// It belongs to the goroutine that calls run.
type flusher struct {
	dir             *directory
	table           *logTable
	doubts          *Doubts
	bounds          *Bounds
	checkpointEvery time.Duration // how often recovery points are written
	onDurable       func([]protocol.TopicPartition)

	// logs are the logs to check. An idle log is removed, and is added again when it or the table reports a change.
	logs          []*partitionLog
	pollIntervals // has the interval between two checks
}

func (s *Store) newFlusher(d *directory) *flusher {
	return &flusher{
		dir:             d,
		table:           s.table,
		doubts:          &s.Doubts,
		bounds:          &s.Bounds,
		checkpointEvery: s.cfg.RecoveryCheckpointInterval,
		onDurable:       s.announceDurable,
		pollIntervals:   newPollIntervals(),
	}
}

// run works until ctx ends or the directory fails.
func (f *flusher) run(ctx context.Context) {
	d := f.dir
	previousCheckAt := time.Now()
	timer := time.NewTimer(defaultPollInterval)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.flushRequest:
		case <-timer.C:
		}
		now := time.Now()
		f.addChanged()
		for _, pl := range f.logs {
			if ctx.Err() != nil || !d.online() {
				return
			}
			f.bounds.raiseFor(pl)
			if err := f.flushLog(pl, previousCheckAt, now); err != nil {
				if fatal := f.handleError(pl, err); fatal {
					return
				}
			}
		}
		f.removeIdle()
		previousCheckAt = now
		timer.Reset(f.interval)
	}
}

// handleError handles a failed sync, and reports whether it has taken the directory offline for that.
func (f *flusher) handleError(pl *partitionLog, err error) (fatal bool) {
	switch {
	case vfs.IsNoSpace(err): // the next check tries again
	case !f.dir.online() || !f.table.isCurrent(pl): // the directory has failed, or the log was removed meanwhile
	case errors.Is(err, kerr.KafkaStorageError):
		f.dir.fail(err)
		return true
	default:
		f.dir.logger.Error("flush failed", "partition", pl.tp.String(), "err", err)
	}
	return false
}

// addChanged adds the logs that have changed since the last call to f.logs, and removes those that are no longer in use. It also
// adapts the interval to their flush.ms.
func (f *flusher) addChanged() {
	for _, tp := range f.dir.changes.logs.take() {
		pl := f.table.getInDir(f.dir, tp)
		if pl == nil { // the partition has left this directory
			f.pollIntervals.set(tp, defaultPollInterval)
			if f.table.get(tp) == nil {
				f.doubts.setDurable(tp, true) // the list need not have a deleted log
			}
			continue
		}
		f.pollIntervals.set(tp, pl.pollInterval())
		if !pl.inFlusherList {
			pl.inFlusherList = true
			f.logs = append(f.logs, pl)
		}
	}
	f.pollIntervals.update()
	f.logs = slices.DeleteFunc(f.logs, func(pl *partitionLog) bool { return !pl.inUse.Load() })
}

// removeIdle removes the logs for which the flusher has no work until they change.
func (f *flusher) removeIdle() {
	f.logs = slices.DeleteFunc(f.logs, func(pl *partitionLog) bool {
		if f.hasWorkLater(pl) {
			return false
		}
		pl.log.ObserveNextChange()            // the log's next change brings it back, through addChanged
		pl.inFlusherList = f.hasWorkLater(pl) // check again, because a change just before that call is not reported
		return !pl.inFlusherList
	})
}
