package search

import (
	"context"

	"github.com/gracchus-mq/gracchus/admin/records"
)

// eachBytes is about how much Each copies before it calls visit.
const eachBytes = 4 << 20

// Each calls visit for all existing messages that match a query, with their whole contents. It reads one partition after the
// other, the oldest message first. It ignores the query's direction (Back) and limits (Limit, Time).
//
// A query can also match the form that t.Decoder gives a message. If a message does not match but could not be decoded, Each calls
// undecoded with its place, because its decoded form might have matched.
func (t *Topic) Each(
	ctx context.Context, q Query, visit func(records.Copy) error, undecoded func(partition int32, offset int64, err error),
) error {
	q.Back = false
	f := q.filter()
	readers, err := t.readers(ctx, &q, f) // one for each partition; Each uses only their offsets, from readPosition to below high
	if err != nil {
		return err
	}
	keep := func(r *records.Record) bool {
		f.undecoded = nil // f.matches stores a decoding error there
		matches := f.matches(newRaw(r, t.Decoder))
		if !matches && f.undecoded != nil {
			undecoded(r.Partition, r.Offset, f.undecoded)
		}
		return matches
	}
	for _, r := range readers {
		scan := records.Scan{Partition: r.partition, Next: r.readPosition, End: r.high, Keep: keep, DeliveryBytes: eachBytes}
		err := t.Scan(ctx, &scan, func(found []records.Copy) error {
			for _, c := range found {
				if err := ctx.Err(); err != nil {
					return err
				}
				if err := visit(c); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
