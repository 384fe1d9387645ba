package share

import (
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// maxExpired limits the expired records of one selection.
const maxExpired = 10_000

// isExpired reports whether a record with this timestamp is older than the TTL. One without a timestamp is not.
func (rd *logReader) isExpired(timestamp int64) bool {
	return timestamp >= 0 && timestamp < rd.expiredBefore
}

// applyTTL shortens a range of the current batch to its first offsets that are alike: all expired, all without
// a record, or all to deliver. It looks at no more records than the selection can take.
func (rd *logReader) applyTTL(r *queue.LogRange, deliverable int64) error {
	b := &rd.walker.current
	r.Expired = rd.isExpired(b.maxTimestamp) // this also decides for a batch that cannot be decoded
	shorten := func() {
		if r.Expired {
			deliverable = maxExpired - rd.expired
		}
		r.Last = min(r.Last, r.First+deliverable-1)
	}
	if b.oneTimestamp {
		shorten()
		return nil
	}
	records, err := rd.decoder.decode(&rd.walker)
	if records == nil {
		shorten()
		return err
	}
	next := r.First
	for record := range records.From(r.First) {
		if next == r.First && record.Offset > next {
			r.Last = min(r.Last, record.Offset-1)
			break
		}
		if next == r.First {
			r.Expired = rd.isExpired(record.Timestamp)
			shorten()
		}
		if next > r.Last || record.Offset > next || rd.isExpired(record.Timestamp) != r.Expired {
			break
		}
		next++
	}
	if next == r.First { // compaction has removed these
		r.Skip, r.Expired = true, false
	} else {
		r.Last = next - 1
	}
	return nil
}
