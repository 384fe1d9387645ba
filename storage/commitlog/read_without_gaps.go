package commitlog

import (
	"sort"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// ReadWithoutGaps is ReadRecords for a consumer that must get no batch of AppendGap. The range ends before the next gap. If the
// consumer is at a gap, and no records follow it below upTo, the range is empty and atLastGap is true.
func (rd *Reader) ReadWithoutGaps(from int64, maxBytes int32, upTo int64, minOne bool) (r Range, atLastGap bool, err error) {
	r, err = rd.ReadRecords(from, maxBytes, upTo, minOne)
	if err != nil || r.Len == 0 {
		return r, false, err
	}
	gap, found, err := rd.firstGapIn(r, upTo)
	if err == nil && !found {
		return r, false, nil
	}
	first := r.BaseOffset
	r.Release()
	if err != nil {
		return Range{}, false, err
	}
	if gap == first {
		return Range{}, true, nil
	}
	r, err = rd.Read(max(from, first), maxBytes, gap, minOne)
	return r, false, err
}

// firstGapIn returns the base offset of the first gap that a range may have. A gap begins a leader epoch, so a range at the end
// of the log usually needs no further read.
func (rd *Reader) firstGapIn(r Range, upTo int64) (base int64, found bool, err error) {
	if r.firstBatchSize == record.HeaderSize {
		if isGap, err := rd.isGapAt(r.BaseOffset, upTo); isGap || err != nil {
			return r.BaseOffset, isGap, err
		}
	}
	epochs := rd.epochs.all()
	later := sort.Search(len(epochs), func(i int) bool { return epochs[i].offset > r.BaseOffset })
	if later == len(epochs) {
		return 0, false, nil
	}
	rangeEnd := rd.UpperBound(r)
	for _, epoch := range epochs[later:] {
		if epoch.offset >= rangeEnd {
			break
		}
		if isGap, err := rd.isGapAt(epoch.offset, upTo); isGap || err != nil {
			return epoch.offset, isGap, err
		}
	}
	return 0, false, nil
}

// isGapAt also counts a record.Settlement, which can follow a gap, and is as empty.
func (rd *Reader) isGapAt(offset, upTo int64) (bool, error) {
	header, err := rd.HeaderAt(max(offset, rd.offsets.start.Load()), upTo)
	return header.IsBlank(), err
}
