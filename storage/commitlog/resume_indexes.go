package commitlog

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// After a crash, this file cuts the indexes of a segment back to their valid entries below the recovery point.
//
// The index files were still being written at the crash, so each may end with torn (partly written) entries. A torn entry can look
// plausible. The last entries are therefore compared with the batches.

// indexEnds describes the last valid entries of the offset index and the time index.
type indexEnds struct {
	offsetEntry       indexedBatch    // the last entry of the offset index
	timeEntry         timestampOffset // the last entry of the time index, which has its greatest timestamp; or NoTimestamp
	timeEntryPosition int64           // where the batch of that entry begins, or 0
}

// indexedBatch is a batch in the offset index: its last offset, and its position in the file.
type indexedBatch struct{ last, position int64 }

// offsetIndexIsEmpty relies on the fact that the batch at position 0 gets no entry.
func (e indexEnds) offsetIndexIsEmpty() bool { return e.offsetEntry.position == 0 }

// truncateIndexes truncates the offset index and the time index, and returns their last entries. The error is errIndexesUnusable
// if a file is missing, or if only the offset index has entries left.
func (s *segment) truncateIndexes(point int64) (indexEnds, error) {
	lastIndexed, err := s.dropInvalidOffsets(point)
	if err == nil {
		err = s.dropInvalidTimes(point)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return indexEnds{}, errIndexesUnusable
	}
	if err != nil {
		return indexEnds{}, err
	}
	lastTimed, hasTimes, err := s.dropTornTimes()
	if err != nil {
		return indexEnds{}, err
	}
	ends := indexEnds{offsetEntry: lastIndexed, timeEntry: timestampOffset{record.NoTimestamp, s.base}}
	if hasTimes {
		ends.timeEntry = timestampOffset{lastTimed.maxTimestamp, lastTimed.last}
		ends.timeEntryPosition = lastTimed.position
	} else if !ends.offsetIndexIsEmpty() {
		return indexEnds{}, errIndexesUnusable
	}
	return ends, nil
}

// dropInvalidOffsets truncates the offset index at the first entry that does not ascend, or that reaches the
// recovery point. It returns the last batch in the offset index; position 0 means that no entry is left.
func (s *segment) dropInvalidOffsets(point int64) (lastIndexed indexedBatch, err error) {
	lastIndexed = indexedBatch{last: s.base - 1}
	_, err = s.indexes().offsets.keepWhile(func(e []byte) bool {
		last, position := s.indexes().offsets.parse(e)
		if last >= point || last <= lastIndexed.last || position <= lastIndexed.position {
			return false
		}
		lastIndexed = indexedBatch{last, position}
		return true
	})
	return lastIndexed, err
}

// dropInvalidTimes does the same for the time index.
func (s *segment) dropInvalidTimes(point int64) error {
	greatest := timestampOffset{record.NoTimestamp, s.base}
	_, err := s.indexes().times.keepWhile(func(e []byte) bool {
		t := s.indexes().times.parse(e)
		if t.offset >= point || t.offset < greatest.offset || t.timestamp <= greatest.timestamp {
			return false
		}
		greatest = t
		return true
	})
	return err
}

// dropTornTimes removes entries from the end of the time index until the last one matches its batch, and returns that batch.
// ok is false if no entry is left.
func (s *segment) dropTornTimes() (batch header, ok bool, err error) {
	times := &s.indexes().times
	for {
		n, err := times.len()
		if err != nil || n == 0 {
			return header{}, false, err
		}
		entry, err := times.last()
		if err != nil {
			return header{}, false, err
		}
		h, _, found, err := s.batchAt(entry.offset)
		if err != nil {
			return header{}, false, err
		}
		if found && h.last == entry.offset && h.maxTimestamp == entry.timestamp {
			return h, true, nil
		}
		if err := times.truncateEntries(n - 1); err != nil {
			return header{}, false, err
		}
	}
}

// truncateTxnsToValid truncates the index of aborted transactions. It removes those whose marker is at offset or above, and
// everything from the first impossible entry on, because a crash can leave anything there. An entry's LastOffset is its marker's offset.
func (s *segment) truncateTxnsToValid(offset int64) error {
	var kept []AbortedTxn
	last := int64(-1)
	err := s.indexes().txns.each(func(_ int, t AbortedTxn) bool {
		isImpossible := t.LastOffset <= last || t.FirstOffset >= t.LastOffset // markers ascend, and each follows its transaction's records
		if t.LastOffset >= offset || isImpossible {
			return false
		}
		last = t.LastOffset
		kept = append(kept, t)
		return true
	})
	if err != nil && !errors.Is(err, errTxnIndex) { // a damaged index only ends the list of entries
		return err
	}
	// The last entries may be torn. Keep the entries up to the last one whose marker is really in the segment.
	for n := len(kept); n > 0; n-- {
		t := kept[n-1]
		h, b, found, err := s.batchAt(t.LastOffset)
		if err != nil {
			return err
		}
		isMarker := found && h.magic == 2 && b.IsControl()
		if isMarker && h.base == t.LastOffset && b.ProducerID() == t.ProducerID {
			return s.indexes().txns.truncateEntries(n)
		}
	}
	return s.indexes().txns.truncateEntries(0)
}

// batchAt finds the batch that contains an offset, using the offset index. h is its parsed header. b has the bytes of that
// header if the batch has format 2, and is nil otherwise. found is false if there is no valid batch.
func (s *segment) batchAt(offset int64) (h header, b record.Batch, found bool, err error) {
	_, from, err := s.indexes().offsets.lookup(offset)
	if err != nil {
		return header{}, nil, false, err
	}
	h, found, err = s.file.findBatch(from, s.size.Load(), func(h header, head []byte) bool {
		if h.last >= offset && h.magic == 2 {
			b = slices.Clone(head)
		}
		return h.last >= offset
	})
	if errors.Is(err, kerr.CorruptMessage) {
		return header{}, nil, false, nil
	}
	return h, b, found && h.base <= offset, err
}
