package storage

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// checkpointKind is one of the four checkpoint files of a log directory.
type checkpointKind int

const (
	recoveryPoints checkpointKind = iota // the first offset that may not be durable
	logStarts                            // the log start offset, if it is inside a segment or the log is tiered
	highWatermarks
	cleanerOffsets // where the next compaction begins
	checkpointKinds
)

var checkpointFiles = [checkpointKinds]string{recoveryPointFile, logStartFile, highWatermarkFile, cleanerFile}

// noEntry, in place of an offset, means that the log has no entry in a checkpoint file. The cleaner offset of a log that was never
// compacted is also -1, so such a log gets no entry.
const noEntry = -1

// checkpoints writes the checkpoint files of one directory.
//
// A file has one entry, an offset, for each log. A partitionLog remembers its entries in savedOffsets, and its method
// checkpointOffset returns what an entry should be now. An update compares the two. If they differ for some log, it rewrites
// the whole file, as the format requires. The periodic updates of an idle directory do not even compare (updateIfMoved).
//
// Entries of partitions that no longer exist are remembered as stale. They must be removed
// before a partition of the same name is created. Otherwise they would be applied to the new
// partition: recovery would skip its records or even truncate them.
type checkpoints struct {
	dir *directory

	mu             sync.Mutex      // held while a file is written; guards all fields below
	logs           []*partitionLog // the logs with entries, and those that were removed since the last update
	hasRemovedLogs bool            // see dropRemoved
	unsorted       bool            // logs is not sorted by name
	stale          [checkpointKinds]map[protocol.TopicPartition]struct{}
	serials        checkpointSerials     // of the files that are durable
	wasDamaged     [checkpointKinds]bool // the file was damaged at the broker's start
	mustRewrite    [checkpointKinds]bool // the file is damaged or lacks a checksum, even if its entries are right
	verified       [checkpointKinds]bool // updateIfMoved has found the file right, and no offset has moved since

	// Buffers that every write reuses.
	next []int64 // the entry to write for each element of logs
	buf  []byte
}

// add registers a log, so that later writes include its entries. It writes nothing. pl.savedOffsets
// must have the log's entries as they are in the files now.
func (c *checkpoints) add(pl *partitionLog) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for kind, offset := range pl.savedOffsets {
		if offset != noEntry {
			delete(c.stale[kind], pl.tp)
		}
	}
	c.logs = append(c.logs, pl)
	c.unsorted = true
	clear(c.verified[:])
}

// remove marks a log's entries as stale. The next write removes them.
func (c *checkpoints) remove(pl *partitionLog) {
	c.mu.Lock()
	defer c.mu.Unlock()
	pl.removed = true
	for kind, offset := range pl.savedOffsets {
		if offset != noEntry {
			c.stale[kind][pl.tp] = struct{}{}
		}
	}
	c.hasRemovedLogs = true
	clear(c.verified[:])
}

// dropRemoved takes the removed logs out of c.logs in one pass. If the method remove did this, the deletion of thousands of
// partitions would take thousands of passes. The caller holds mu.
func (c *checkpoints) dropRemoved() {
	if c.hasRemovedLogs {
		c.logs = slices.DeleteFunc(c.logs, func(pl *partitionLog) bool { return pl.removed })
		c.hasRemovedLogs = false
	}
}

// removeStale rewrites the files that have a stale entry for tp. A write leaves out all stale entries.
func (c *checkpoints) removeStale(tp protocol.TopicPartition) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for kind := range checkpointKinds {
		if _, found := c.stale[kind][tp]; found {
			if err := c.write(kind); err != nil {
				return err
			}
		}
	}
	return nil
}

// survivesTruncation reports whether the saved entries of a log that has just been truncated are still valid. A recovery point that
// is too low is valid, because recovery then only checks more records. So is a high watermark that is too low. If either were too
// high, a recovery would take later appends for durable, and their loss for damage.
func (c *checkpoints) survivesTruncation(pl *partitionLog) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return pl.savedOffsets[recoveryPoints] <= pl.checkpointOffset(recoveryPoints) &&
		pl.savedOffsets[highWatermarks] <= pl.checkpointOffset(highWatermarks) &&
		pl.savedOffsets[logStarts] == pl.checkpointOffset(logStarts) &&
		pl.savedOffsets[cleanerOffsets] == pl.checkpointOffset(cleanerOffsets)
}

func (c *checkpoints) updateAll() error {
	return c.update(recoveryPoints, logStarts, highWatermarks, cleanerOffsets)
}

// update rewrites those of the given files whose entries are outdated. The writes go through dir.fs, which takes the directory
// offline after an error, unless the disk is full (see vfs.IsNoSpace). In that case the files that were not rewritten still have
// the old entries.
//
// A log may call update while it holds its own lock (see OnTruncate in commitlog). So update
// must not wait for a log's lock while it holds mu. It only reads the logs' offsets.
func (c *checkpoints) update(kinds ...checkpointKind) error {
	for _, kind := range kinds {
		c.mu.Lock()
		err := c.updateLocked(kind)
		c.mu.Unlock()
		if err != nil {
			return err
		}
	}
	return nil
}

// updateIfMoved is update, but does nothing if no offset has moved since the last call for this kind. Do not call it for
// cleanerOffsets, because a log need not report when those move.
func (c *checkpoints) updateIfMoved(kind checkpointKind) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	moved := c.dir.changes.offsetsMoved.Swap(false)
	if moved { // the logs set one flag for all kinds, so any file may be outdated
		clear(c.verified[:])
	}
	if c.verified[kind] {
		return nil
	}
	err := c.updateLocked(kind)
	if err == nil {
		c.verified[kind] = true
	}
	return err
}

func (c *checkpoints) updateLocked(kind checkpointKind) error {
	if err := c.dir.err(); err != nil {
		return err
	}
	c.dropRemoved()
	hasMoved := func(pl *partitionLog) bool { return pl.checkpointOffset(kind) != pl.savedOffsets[kind] }
	if len(c.stale[kind]) == 0 && !c.mustRewrite[kind] && !slices.ContainsFunc(c.logs, hasMoved) {
		return nil
	}
	return c.write(kind)
}

// write writes one file. The caller holds mu.
func (c *checkpoints) write(kind checkpointKind) error {
	c.dropRemoved()
	if c.unsorted {
		slices.SortFunc(c.logs, func(a, b *partitionLog) int { return a.tp.Compare(b.tp) })
		c.unsorted = false
	}
	lines := 0
	c.next = c.next[:0]
	for _, pl := range c.logs {
		offset := pl.checkpointOffset(kind)
		c.next = append(c.next, offset)
		if offset != noEntry {
			lines++
		}
	}
	c.buf = appendCheckpointHeader(c.buf[:0], lines)
	for i, pl := range c.logs {
		if c.next[i] != noEntry {
			c.buf = appendCheckpointEntry(c.buf, checkpointEntry{pl.tp, c.next[i]})
		}
	}
	serials := c.serials.next(kind, time.Now())
	if lines > 0 {
		c.buf = serials.seal(c.buf)
	}
	if err := vfs.WriteFileAtomic(c.dir.fs, c.dir.join(checkpointFiles[kind]), c.buf); err != nil {
		return fmt.Errorf("write %s: %w", checkpointFiles[kind], storageError(err))
	}
	clear(c.stale[kind])
	c.serials = serials
	c.mustRewrite[kind] = false
	for i, pl := range c.logs {
		pl.savedOffsets[kind] = c.next[i]
	}
	return nil
}
