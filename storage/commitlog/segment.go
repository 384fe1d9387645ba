package commitlog

import (
	"errors"
	"io/fs"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// segment is a part of a log: one file of batches and its indexes of offsets, times and aborted transactions (txns).
//
// Concurrency: only the log's appender, which holds Log.mu, writes to the files. Readers use the files, the indexes, and the
// fields that are atomic or have a lock of their own. The field size grows only after the bytes below it are written. All other
// fields that change are used only by the appender.
type segment struct {
	base        int64 // no offset in it is lower
	file        cachedFile
	lazyIndexes atomic.Pointer[segmentIndexes] // set at the first call of the method indexes

	size      atomic.Int64 // the bytes of all complete batches
	rolledMS  atomic.Int64 // when the log rolled to the next segment, or when this one was loaded
	rangeEnds rangeEnds    // remembers where recent reads ended, so that the next ones need no lookup

	bytesSinceEntry     int64 // bytes appended since the last index entry
	created             time.Time
	jitterMS            int64 // it rolls this much earlier than segment.ms
	firstBatchTimestamp int64 // greatest timestamp of the first batch, from which segment.ms counts

	firstAppendMS int64 // when it got its first batch, by this broker's clock; see Tier.RollIfOlder

	maxTimestampMu    sync.Mutex      // guards the next two fields, which readers use, too
	maxTimestamp      timestampOffset // see maxTimestampSoFar
	maxTimestampKnown bool

	// The small fields stand together, so that a segment fits a smaller size class of the allocator.
	firstBatchTimestampKnown bool
	sealed                   bool         // the indexes are complete and have their final size
	synced                   bool         // all files are durable; loading or a sync sets it, and a write to the segment clears it
	timestampProof           atomic.Int32 // how far maxTimestamp is confirmed; see confirmMaxTimestamp
	allocated                int32        // the position up to which disk blocks were requested ahead of the appends; see allocateAhead
	unindexedSize            int32        // the size of the last batch if it has no index entry, or 0
	origin                   indexOrigin  // what is needed to set lazyIndexes
}

// jitter returns a random value for segment.jitterMS, so that not all logs roll at the same time.
func jitter(cfg *config.Topic) int64 {
	if limit := min(cfg.SegmentJitterMS, cfg.SegmentMS); limit > 0 {
		return rand.Int64N(limit)
	}
	return 0
}

// create creates the files of a new, empty segment.
func (s *segment) create(cfg *config.Topic) error {
	file, err := s.file.create()
	if err != nil {
		return err
	}
	defer s.file.release()
	// A crash may have left a file of this name. Its content was never part of the log.
	if err := file.Truncate(0); err != nil {
		return err
	}
	if cfg.Preallocate {
		if err := file.Truncate(int64(cfg.SegmentBytes)); err != nil {
			return err
		}
	}
	if err := s.indexes().offsets.create(); err != nil {
		return err
	}
	if err := s.indexes().times.create(); err != nil {
		return err
	}
	s.maxTimestamp = timestampOffset{record.NoTimestamp, s.base}
	s.maxTimestampKnown = true
	s.timestampProof.Store(provenByAll)
	return s.indexes().txns.truncateEntries(0) // empties the index, if a crash has left one
}

// files returns the segment's files, whether they exist or not. The first one has the batches.
func (s *segment) files() []*cachedFile {
	return append([]*cachedFile{&s.file}, s.indexes().files()...)
}

// discard closes the files for good. A reader that still holds a Range of the file can go on reading it.
func (s *segment) discard() {
	for _, f := range s.files() {
		f.discard()
	}
}

// addToIndexes updates indexes and timestamps for a batch that is in the file. due is the offset after the batch before it.
//
// The indexes are sparse: they get an entry only after more than indexInterval bytes. The batches on both sides of a hole get one too,
// because nothing else confirms their base offsets; see verifier. With the interval noEntries, no batch gets one.
func (s *segment) addToIndexes(h header, due int64, indexInterval int32) error {
	if h.position == 0 {
		s.firstBatchTimestamp = h.maxTimestamp
		s.firstBatchTimestampKnown = true
	}
	greatest, err := s.maxTimestampSoFar()
	if err != nil {
		return err
	}
	greatest = s.raiseMaxTimestamp(greatest, h)
	followsHole := h.followsHole(due) && indexInterval != noEntries
	if followsHole && s.unindexedSize > 0 {
		if err := s.indexes().offsets.add(due-1, h.position-int64(s.unindexedSize)); err != nil {
			return err
		}
	}
	s.unindexedSize = int32(h.size)
	if followsHole || s.bytesSinceEntry > int64(indexInterval) {
		if err := s.indexes().offsets.add(h.last, h.position); err != nil {
			return err
		}
		if err := s.indexes().times.add(greatest); err != nil {
			return err
		}
		s.bytesSinceEntry = 0
		s.unindexedSize = 0
	}
	s.bytesSinceEntry += h.size
	return nil
}

// noEntries is an index interval for an index that is full.
const noEntries = math.MaxInt32

// indexAfterDamage gives the next batch an entry, so that no search has to read the damaged bytes before it.
func (s *segment) indexAfterDamage() {
	s.unindexedSize = 0
	s.bytesSinceEntry = noEntries
}

// headerAtPosition reads the header of the batch that begins at position. found is false if that batch reaches past the position end.
func (s *segment) headerAtPosition(position, end int64) (h header, found bool, err error) {
	return s.file.findBatch(position, end, func(header, []byte) bool { return true })
}

// findByOffset finds the first batch before the position end whose last offset is ≥ offset.
func (s *segment) findByOffset(offset, end int64) (h header, found bool, err error) {
	_, from, err := s.indexes().offsets.lookup(offset)
	if err != nil {
		return header{}, false, err
	}
	if from >= end {
		return header{}, false, nil
	}
	return s.file.findBatch(from, end, func(h header, _ []byte) bool { return h.last >= offset })
}

// seal completes the indexes and truncates the files to their final size. The segment is no
// longer written to.
func (s *segment) seal() error {
	if err := s.sealTimeAndTxnIndexes(); err != nil {
		return err
	}
	if err := s.indexes().offsets.seal(); err != nil {
		return err
	}
	size, err := s.file.size()
	if err != nil {
		return err
	}
	if size > s.size.Load() { // preallocated
		if err := s.file.truncate(s.size.Load()); err != nil {
			return err
		}
	}
	if err := s.freeAhead(); err != nil {
		return err
	}
	s.sealed = true
	return nil
}

// sealTimeAndTxnIndexes completes these two indexes. It is a step of its own, because recovery must sync them before it writes the
// offset index.
func (s *segment) sealTimeAndTxnIndexes() error {
	greatest, err := s.maxTimestampSoFar()
	if err != nil {
		return err
	}
	if err := s.indexes().times.add(greatest); err != nil {
		return err
	}
	if err := s.indexes().times.seal(); err != nil {
		return err
	}
	return s.indexes().txns.flush()
}

// syncIndexes makes the indexes of a sealed segment durable.
func (s *segment) syncIndexes() error {
	if err := s.indexes().offsets.file.sync(); err != nil {
		return err
	}
	return s.syncTimeAndTxnIndexes()
}

func (s *segment) syncTimeAndTxnIndexes() error {
	if err := s.indexes().times.file.sync(); err != nil {
		return err
	}
	if s.indexes().txns.exists() {
		if err := s.indexes().txns.file.sync(); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// truncate removes the offsets from end on, which leaves size bytes of batches. The caller has already lowered s.size.
// The segment becomes the active one.
func (s *segment) truncate(end, size int64) error {
	if err := s.indexes().offsets.truncate(end); err != nil {
		return err
	}
	if err := s.indexes().times.truncate(end); err != nil {
		return err
	}
	if err := s.indexes().txns.truncate(end); err != nil {
		return err
	}
	if err := s.file.truncate(size); err != nil {
		return err
	}
	s.rangeEnds.clear()
	if err := s.file.sync(); err != nil {
		return err
	}
	s.sealed = false
	s.synced = false
	s.bytesSinceEntry = 0
	s.unindexedSize = 0
	s.allocated = 0
	if size == 0 {
		s.created = time.Now()
		s.firstBatchTimestampKnown = false
	}
	return s.findMaxTimestamp(size)
}
