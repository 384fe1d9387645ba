package commitlog

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Replacement is a new segment that compaction writes to replace sealed ones. Its files are not part of the log before Finish.
// Only one goroutine may use it. It ends with Finish or Discard.
type Replacement struct {
	compaction *Compaction
	segment    *segment
	file       vfs.File
	old        []*segment
	last       int64 // the last appended offset
	ended      bool
}

// Replace begins a segment that will replace the segments in old: at least one, without gaps
// between them. Errors wrap kerr.KafkaStorageError, and vfs.IsNoSpace tells whether the disk is full.
func (c *Compaction) Replace(old []Sealed) (*Replacement, error) {
	if !c.compactor.replacing.CompareAndSwap(false, true) {
		return nil, fmt.Errorf("another segment of %s is being replaced: %w", c.compactor.status.partition, ErrCompactionObsolete)
	}
	r := &Replacement{compaction: c, last: old[0].BaseOffset - 1}
	for _, s := range old {
		r.old = append(r.old, s.segment)
	}
	const hasTxnIndex = false
	r.segment = c.compactor.segments.newSegment(old[0].BaseOffset, hasTxnIndex)
	for _, f := range r.segment.files() {
		f.setStateInMemory(cleanedSuffix) // the file's name ends with ".cleaned" until Finish
	}
	if err := r.create(); err != nil {
		r.Discard()
		return nil, r.failed(err)
	}
	return r, nil
}

// create creates the files, or empties those that an earlier compaction has left behind.
func (r *Replacement) create() (err error) {
	s := r.segment
	if r.file, err = s.file.create(); err != nil {
		return err
	}
	if err := r.file.Truncate(0); err != nil {
		return err
	}
	offsetsErr := s.indexes().offsets.reset()
	timesErr := s.indexes().times.reset()
	if err := errors.Join(offsetsErr, timesErr); err != nil {
		return err
	}
	s.setMaxTimestamp(timestampOffset{record.NoTimestamp, s.base})
	s.timestampProof.Store(provenByAll)
	if !r.compaction.isRepair { // compaction passes on entries that it has checked
		s.indexes().txns.setVerified(s.base, math.MaxInt64)
	}
	return s.indexes().txns.file.remove() // the index of aborted transactions begins without a file
}

// Size returns how many bytes have been appended.
func (r *Replacement) Size() int64 { return r.segment.size.Load() }

// Append appends whole batches of any format. Their offsets must ascend. The error wraps
// kerr.RecordListTooLarge if the segment would exceed its largest possible size.
func (r *Replacement) Append(batches []byte) error {
	s := r.segment
	position := s.size.Load()
	if position+int64(len(batches)) > math.MaxInt32 {
		return fmt.Errorf("compaction of %s makes a segment of more than 2 GiB: %w",
			r.compaction.compactor.status.partition, kerr.RecordListTooLarge)
	}
	if _, err := r.file.WriteAt(batches, position); err != nil {
		return r.failed(err)
	}
	for rest := batches; len(rest) > 0; {
		h, _, next, err := splitBatch(rest)
		if err != nil {
			return err
		}
		if err := checkOffsets(s.base, r.last, h); err != nil {
			return err
		}
		h.position = position
		if err := s.addToIndexes(h, r.last+1, r.indexInterval()); err != nil {
			return r.failed(err)
		}
		r.last = h.last
		position += h.size
		rest = next
	}
	s.size.Store(position)
	return nil
}

// indexInterval returns the topic's index.interval.bytes. If an index is full or cannot be checked, it returns noEntries,
// because an index must not exceed segment.index.bytes.
func (r *Replacement) indexInterval() int32 {
	offsetsFull, offsetsErr := r.segment.indexes().offsets.full()
	timesFull, timesErr := r.segment.indexes().times.full()
	if offsetsFull || timesFull || offsetsErr != nil || timesErr != nil {
		return noEntries
	}
	return r.compaction.compactor.cfg.Load().IndexIntervalBytes
}

// AddAborted adds an aborted transaction whose marker was appended.
func (r *Replacement) AddAborted(t AbortedTxn) error {
	if err := r.segment.indexes().txns.add(t); err != nil {
		return r.failed(err)
	}
	return nil
}

// Finish makes the new segment durable, gives it this modification time, and replaces the old segments with it. Reads that are
// under way in the old segments can go on.
//
// The error wraps ErrCompactionObsolete if the log has changed meanwhile, otherwise
// kerr.KafkaStorageError. After an error the log is unchanged, or has failed.
func (r *Replacement) Finish(modified time.Time) error {
	err := r.complete(modified)
	if err == nil {
		err = r.compaction.swap(r.segment, r.old)
	}
	logUnusable := err != nil && r.compaction.compactor.status.err() != nil
	if logUnusable {
		// The swap may be half done, so the files must stay. The broker's next start finishes or undoes the swap.
		r.end()
		r.segment.discard() // unlike r.Discard, this only closes the files
		return err
	}
	if err != nil {
		r.Discard()
		if errors.Is(err, ErrCompactionObsolete) || errors.Is(err, kerr.KafkaStorageError) {
			return err // it has one of the documented kinds already
		}
		return r.failed(err)
	}
	r.end()
	return nil
}

// complete seals the new segment, sets its modification time, and syncs its files.
func (r *Replacement) complete(modified time.Time) error {
	s := r.segment
	if err := s.seal(); err != nil {
		return err
	}
	if err := r.compaction.compactor.dir.setModTime(&s.file, modified); err != nil {
		return err
	}
	logErr := s.file.sync()
	indexesErr := s.syncIndexes()
	if err := errors.Join(logErr, indexesErr); err != nil {
		return err
	}
	s.synced = true
	return nil
}

// Discard removes the files of the new segment. It does nothing after Finish.
func (r *Replacement) Discard() {
	if r.ended {
		return
	}
	defer r.end() // the next replacement may begin only when these files are gone
	r.segment.discard()
	for _, f := range r.segment.files() {
		if err := r.compaction.compactor.dir.remove(f.name()); err != nil {
			r.compaction.compactor.status.logger().Warn("cannot remove a file of an unfinished compaction", "file", f.path(), "err", err)
		}
	}
}

// end releases the file that r.create has opened for writing. Further calls do nothing.
func (r *Replacement) end() {
	if r.ended {
		return
	}
	if r.file != nil {
		r.segment.file.release()
	}
	r.ended = true
	r.compaction.compactor.replacing.Store(false)
}

// failed turns an I/O error into one that wraps kerr.KafkaStorageError.
func (r *Replacement) failed(err error) error {
	return r.compaction.compactor.status.storageError("compaction", err)
}
