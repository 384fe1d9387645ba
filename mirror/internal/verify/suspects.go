package verify

import (
	"cmp"
	"math"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// suspects collects the keys that a compacted log (the source) may have deleted without the knowledge of its copy. A key is a
// suspect if only the copy has one of its values, or only the source has one of its tombstones.
type suspects struct {
	offsets map[key]int64 // the offset of that value or tombstone
	// pending has, by producer, the transactional tombstones that only the source has. They become suspects when their
	// transaction commits.
	pending map[int64]map[key]int64
}

func newSuspects() *suspects {
	return &suspects{offsets: map[key]int64{}, pending: map[int64]map[key]int64{}}
}

// addDifferences compares the records of one batch in both logs. Call it in the order of the offsets. inSource comes from sourceBatch.
func (s *suspects) addDifferences(inCopy, inSource []keyedRecord, sourceBatch record.Batch) {
	for len(inCopy)+len(inSource) > 0 { // merge the two lists by offset
		switch cmp.Compare(firstOffset(inCopy), firstOffset(inSource)) {
		case -1: // only the copy has this record
			if r := inCopy[0]; r.hasValue {
				s.offsets[r.key] = r.offset
			} else {
				delete(s.offsets, r.key) // the tombstone replaces the key's earlier records
			}
			inCopy = inCopy[1:]
		case 0: // both have this record, which replaces the key's earlier records
			delete(s.offsets, inCopy[0].key)
			inCopy = inCopy[1:]
			inSource = inSource[1:]
		default: // only the source has this record
			if r := inSource[0]; !r.hasValue {
				s.addMissingTombstone(sourceBatch, r)
			}
			inSource = inSource[1:]
		}
	}
}

func firstOffset(records []keyedRecord) int64 {
	if len(records) == 0 {
		return math.MaxInt64
	}
	return records[0].offset
}

// addMissingTombstone makes a key a suspect, because only the source has its tombstone r. That can happen in two ways. The mirror
// may have missed r, because it fetched from a replica that no longer had r. Or the mirror has copied r, and the copy's cleaner
// has removed it since. The second way is harmless: the copy then has no older value of the key either.
func (s *suspects) addMissingTombstone(b record.Batch, r keyedRecord) {
	if !isTransactional(b) {
		s.offsets[r.key] = r.offset
		return
	}
	if s.pending[b.ProducerID()] == nil {
		s.pending[b.ProducerID()] = map[key]int64{}
	}
	s.pending[b.ProducerID()][r.key] = r.offset
}

// endTransaction applies a marker of the source.
func (s *suspects) endTransaction(b record.Batch) error {
	marker, ok, err := record.ParseMarker(b)
	if err != nil {
		return err
	}
	if ok && marker.Type == record.ControlCommit {
		for k, offset := range s.pending[b.ProducerID()] {
			s.offsets[k] = max(s.offsets[k], offset)
		}
	}
	delete(s.pending, b.ProducerID())
	return nil
}

func (s *suspects) size() int {
	n := len(s.offsets)
	for _, tombstones := range s.pending {
		n += len(tombstones)
	}
	return n
}
