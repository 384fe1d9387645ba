package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// This file opens the logs in parallel. Each job is one partition's directory. Its cost is the number of bytes that its recovery must
// read.

const (
	// recoveryWorkers is how many logs are recovered at a time. Recovering a short log mostly waits for an
	// fsync, and the file system combines those that wait together.
	recoveryWorkers = 32
	// longRecovery is the number of bytes above which recovering a log mostly waits for reads.
	longRecovery = 1 << 20
)

// openAll calls open for all jobs. After a crash it uses more workers than usual, for the many short recoveries. Long
// recoveries compete for the disk, so a semaphore keeps them at the usual number.
func (l *loader) openAll(ctx context.Context, open func(*foundDir) error) error {
	workers := l.workers()
	if slices.ContainsFunc(l.jobs, func(f *foundDir) bool { return !f.dir.lastStopClean }) {
		affordable := l.opener.files.Budget().MaxFiles / 4 // each worker needs a few file descriptors
		afterCrash := max(workers, min(recoveryWorkers, affordable))
		workers = cmp.Or(l.opener.cfg.LoadWorkers, afterCrash) // a configured number wins
	}
	reading := budget.NewSlots(l.workers())
	return parallel(ctx, workers, l.jobs, func(f *foundDir) error {
		if f.cost >= longRecovery {
			if ctx.Err() != nil { // a free slot would be taken even then
				return context.Cause(ctx)
			}
			if err := reading.Acquire(ctx); err != nil {
				return context.Cause(ctx)
			}
			defer reading.Release()
		}
		return open(f)
	})
}

// workers returns the usual number of logs that are opened at a time.
func (l *loader) workers() int {
	const onSmallHost = 4
	return cmp.Or(l.opener.cfg.LoadWorkers, l.opener.cfg.Workers, onSmallHost)
}

// open opens one log. After a disk error it takes the directory offline, and returns nil.
func (l *loader) open(f *foundDir) error {
	defer l.doneLogs.Add(1)
	defer l.doneBytes.Add(f.cost)
	d := f.dir
	if !d.online() {
		return nil
	}
	offsets := l.onDisk[d]
	options := f.logOptions(offsets)
	options.Journaled = l.journals[d]
	options.WasDurable = f.kind == liveDir && l.wasDurable(d, f.tp)
	log, err := l.opener.open(d, f.name, f.tp, l.configs[f.tp.Topic], options)
	if err != nil {
		d.tainted.Store(true) // the next stop must not write a clean-shutdown marker
		if vfs.IsNoSpace(err) {
			err = fmt.Errorf("the disk is too full for its recovery, %d bytes are free; make some room and start again: %w",
				d.space.freeBytes(), err)
		}
		if errors.Is(err, kerr.KafkaStorageError) || !d.online() { // only this directory fails, and the others are still loaded
			d.fail(err)
			return nil
		}
		return fmt.Errorf("open %s: %w", d.join(f.name), err)
	}
	pl := newPartitionLog(f.tp, d, log)
	for kind := range checkpointKinds { // remember what the checkpoint files say about this log
		if offset, found := offsets[kind][f.tp]; found {
			pl.savedOffsets[kind] = offset
		}
	}
	d.checkpoints.add(pl)
	l.table.addLoaded(pl, f.kind == futureDir)
	return nil
}

// logOptions tells a log how the broker has stopped, and what the checkpoint files say about it.
func (f *foundDir) logOptions(offsets *checkpointOffsets) commitlog.Options {
	cleaned, found := offsets[cleanerOffsets][f.tp]
	if !found {
		cleaned = noEntry
	}
	start, hasStart := offsets[logStarts][f.tp]
	return commitlog.Options{
		Clean:            f.dir.lastStopClean,
		KeptWrites:       f.dir.sameBoot,
		RecoveryPoint:    offsets[recoveryPoints][f.tp],
		StartOffset:      start,
		HasStartOffset:   hasStart,
		PartitionExisted: f.kind == liveDir, // the partition may have records, even if the directory has no segment
		HighWatermark:    offsets[highWatermarks][f.tp],
		CleanedOffset:    cleaned,
	}
}
