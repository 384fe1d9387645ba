package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// stop closes the logs of one directory, writes its checkpoints and the clean-shutdown marker, and unlocks it. It saves the doubts
// for the next start.
func (d *directory) stop(ctx context.Context, logs []*partitionLog, doubts *Doubts, workers int) error {
	defer d.release()
	d.running.Wait()
	d.journal.Stop()
	var errs []error
	if d.online() && d.loaded.Load() {
		err := doubts.save(d)
		errs = append(errs, d.taint(err))
		err = d.checkpoints.update(highWatermarks)
		errs = append(errs, d.taint(err))
	}
	errs = append(errs, d.closeLogs(ctx, logs, workers))
	d.removals.abandonOpenLogs()
	if d.online() {
		err := d.writeLastCheckpoints()
		errs = append(errs, d.taint(err))
	}
	return errors.Join(errs...)
}

// taint marks the directory as tainted if err is not nil, so that it gets no clean-shutdown marker. It returns the
// error to report. A full disk is reported only if it is the directory's first error, because it may concern many files.
func (d *directory) taint(err error) error {
	if err == nil {
		return nil
	}
	hadError := d.tainted.Swap(true)
	if !vfs.IsNoSpace(err) {
		return err
	}
	if hadError {
		return nil
	}
	return fmt.Errorf("log directory %s is too full for a clean stop, %d bytes are free; the next start recovers it: %w",
		d.path, d.space.freeBytes(), err)
}

// closeWorkers is how many logs are closed at a time. Closing a log mostly waits for fsyncs,
// and a journaling file system combines those that wait together.
const closeWorkers = 64

// manyLogs is the number of unsynced logs above which it pays to write the whole file system back first.
const manyLogs = closeWorkers

// closeLogs closes the logs of a directory, several at a time, in three steps:
//
//  1. Finish does the last writes of each log, without waiting for the disk.
//  2. If many logs need fsyncs, WriteBack writes the whole file system to the disk. That is faster than several fsyncs per log.
//  3. Close syncs and closes each log.
//
// A log is abandoned, that is, closed as in a crash, if a step fails for it or the directory has failed.
func (d *directory) closeLogs(ctx context.Context, logs []*partitionLog, workers int) error {
	slices.SortFunc(logs, func(a, b *partitionLog) int { return a.tp.Compare(b.tp) })
	var unsynced atomic.Int64
	logs, errs := d.runCloseStep(ctx, logs, workers, func(pl *partitionLog) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		needsSync, err := pl.log.Finish()
		if needsSync {
			unsynced.Add(1)
		}
		return err
	})
	if unsynced.Load() > manyLogs && ctx.Err() == nil {
		err := d.fs.WriteBack(d.path)
		if err != nil && !d.online() { // the disk has failed, which has taken the directory offline
			errs = append(errs, fmt.Errorf("write the logs of %s to the disk: %w", d.path, err))
		} else if err != nil { // the system has refused the call; Close syncs each log anyway
			d.logger.Debug("logs are synced one by one", "dir", d.path, "err", err)
		}
	}
	_, closeErrs := d.runCloseStep(ctx, logs, workers, func(pl *partitionLog) error { return pl.log.Close(ctx) })
	return errors.Join(append(errs, closeErrs...)...)
}

// runCloseStep runs one step of closeLogs on all logs in parallel, and returns the logs for which it has succeeded. It abandons the
// other logs. Once the directory has failed, it abandons the logs without running the step, and without an error for each.
func (d *directory) runCloseStep(
	ctx context.Context, logs []*partitionLog, workers int, step func(*partitionLog) error,
) (succeeded []*partitionLog, errs []error) {
	var mu sync.Mutex
	abandoned := map[*partitionLog]bool{}
	abandon := func(pl *partitionLog, err error) {
		pl.log.Abandon()
		mu.Lock()
		defer mu.Unlock()
		abandoned[pl] = true
		if err != nil {
			errs = append(errs, err)
		}
	}
	// Visit every log even after ctx has ended: a log that is not closed must prevent the clean-shutdown marker.
	parallel(context.WithoutCancel(ctx), workers, logs, func(pl *partitionLog) error {
		if !d.online() {
			abandon(pl, nil)
		} else if err := step(pl); err != nil {
			err = d.taint(fmt.Errorf("close the log of %v: %w", pl.tp, err))
			abandon(pl, err)
		}
		return nil // the error is in errs
	})
	return slices.DeleteFunc(logs, func(pl *partitionLog) bool { return abandoned[pl] }), errs
}

// writeLastCheckpoints writes the checkpoints and the clean-shutdown marker after the logs have
// been closed.
func (d *directory) writeLastCheckpoints() error {
	if d.tainted.Load() { // an earlier step has failed, and has reported its error
		return nil
	}
	// Rewrite the checkpoint files only if all logs were loaded. Otherwise the entries of unopened logs would be lost.
	if d.loaded.Load() {
		if err := d.checkpoints.update(recoveryPoints, logStarts, cleanerOffsets); err != nil {
			return err
		}
		if err := d.journal.Remove(); err != nil { // all logs are synced
			return err
		}
	}
	if !d.lastStopClean && !d.loaded.Load() {
		return nil // the previous stop was not clean, and the logs that were not loaded still need recovery
	}
	return d.writeMarker()
}
