package verify

import (
	"fmt"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// transactions finds those of a copy whose marker may be in a gap. Such a transaction would stay open, or end as the next one
// of its producer does.
type transactions struct {
	resumed func(from, to int64) bool // see Check
	next    int64                     // the end of the copy's last batch
	open    map[int64]*transaction    // by producer
}

type transaction struct {
	first   int64
	exposed bool // a doubtful response has begun since
	kept    bool // the source still has one of its batches, and so has not removed the marker
}

// add takes what both logs have left of the next batch. Either may be nil.
func (all *transactions) add(own, theirs record.Batch) error {
	if isWholeMarker(theirs) && !isWholeMarker(own) && all.open[theirs.ProducerID()] != nil {
		return all.open[theirs.ProducerID()].lacksMarker() // another replica of the source had removed it
	}
	if own == nil {
		return nil
	}
	if err := all.passGap(own); err != nil {
		return err
	}
	all.next = endOf(own)
	switch {
	case isWholeMarker(own):
		delete(all.open, own.ProducerID())
	case isTransactional(own) && !isMarker(own):
		t := all.open[own.ProducerID()]
		if t == nil {
			t = &transaction{first: own.BaseOffset()}
			all.open[own.ProducerID()] = t
		}
		t.kept = t.kept || isTransactional(theirs)
	}
	return nil
}

// passGap checks the open transactions at what compaction has removed before a batch of the copy, or from it.
func (all *transactions) passGap(b record.Batch) error {
	if len(all.open) == 0 {
		return nil
	}
	resumed := all.resumed(all.next, b.BaseOffset())
	emptied := b.Magic() >= 2 && b.Count() == 0 && (isMarker(b) || !isTransactional(b)) // it may have been a marker
	for _, t := range all.open {
		t.exposed = t.exposed || resumed
		if t.exposed && !t.kept && (emptied || b.BaseOffset() > all.next) {
			return t.lacksMarker()
		}
	}
	return nil
}

func (t *transaction) lacksMarker() error {
	return fmt.Errorf("%w: the source may have removed the marker of the transaction at offset %d before it was copied", ErrStale, t.first)
}

func isTransactional(b record.Batch) bool { return b != nil && b.Magic() >= 2 && b.IsTransactional() }

func isMarker(b record.Batch) bool { return b != nil && b.Magic() >= 2 && b.IsControl() }

func isWholeMarker(b record.Batch) bool { return isMarker(b) && b.Count() > 0 }
