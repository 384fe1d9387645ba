package machine

import (
	"slices"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// committedFilter finds the batches that a read_committed consumer skips, among those of one read of the log.
type committedFilter struct {
	log  Log
	from int64 // the offset at which the read began

	// The aborted transactions are looked up once for the whole read, and only if a batch needs them.
	aborted     []Aborted
	hasLookedUp bool
}

// skips reports whether b is a control batch or empty, or belongs to an aborted transaction. all has all batches of the read.
func (f *committedFilter) skips(b record.Batch, all []byte) (bool, error) {
	switch {
	case b.Magic() != 2: // the old formats have no transactions
		return false, nil
	case b.IsControl() || b.Count() == 0:
		return true, nil
	case !b.IsTransactional():
		return false, nil
	}
	if !f.hasLookedUp {
		aborted, err := f.log.Aborted(f.from, lastOffset(all)+1)
		if err != nil {
			return false, err
		}
		f.aborted = aborted
		f.hasLookedUp = true
	}
	isAborted := slices.ContainsFunc(f.aborted, func(a Aborted) bool {
		return a.ProducerID == b.ProducerID() && a.First <= b.BaseOffset() && b.BaseOffset() <= a.Last
	})
	return isAborted, nil
}

// lastOffset returns the last offset of the whole batches in buf.
func lastOffset(buf []byte) (last int64) {
	for {
		b, rest, err := record.NextEntry(buf)
		if err != nil {
			return last
		}
		last = record.EntryEnd(b) - 1
		buf = rest
	}
}
