package search

import (
	"context"
	"fmt"
	"math"
)

const (
	// eachBytes is about how much Each copies before it calls visit. A visitor can be slow, and must not hold the
	// memory for decompression, which the whole broker shares.
	eachBytes = 4 << 20
	// maxEachHeaders limits the headers of a message: empty ones take 2 bytes in a batch, and far more here.
	maxEachHeaders = 100_000
)

// Each calls visit for all messages of a query that exist now, with their whole contents: one partition after the
// other, the oldest first. It ignores Back, Limit and Time. The messages lack their JSON. If the query looks
// into a key or a value that cannot be decoded, Each calls undecoded with its place, because it might have matched.
func (t *Topic) Each(ctx context.Context, q Query, visit func(Message) error, undecoded func(partition int32, offset int64, err error)) error {
	q.Back = false
	f := q.filter()
	readers, err := t.readers(ctx, &q, f)
	if err != nil {
		return err
	}
	all := Range{Length: math.MaxInt32}
	whole := Cut{Key: all, Value: all, Headers: maxEachHeaders, HeaderBytes: all.Length}
	for _, r := range readers {
		for r.bytes = browseBytes; !r.ended(); {
			c, err := r.fetch(ctx, r.at)
			if err != nil {
				return err
			}
			if len(c.batches) == 0 {
				break
			}
			var found []Message
			size, from := 0, max(r.at, r.low)
			r.at, err = c.walk(from, r.high, func(m *raw) bool {
				if f.undecoded = nil; m.Unreadable != nil || f.matches(m) {
					one := m.message(&whole)
					one.Partition = r.partition
					found = append(found, one)
					size += 256 + len(m.key) + len(m.value)
					for _, h := range one.Headers {
						size += 128 + len(h.Name.Bytes) + len(h.Value.Bytes)
					}
				} else if f.undecoded != nil {
					undecoded(r.partition, m.Offset, f.undecoded)
				}
				return size < eachBytes && ctx.Err() == nil
			})
			if err == nil && r.at == from && !r.ended() {
				err = fmt.Errorf("partition %d: the broker sent no whole batch at offset %d", r.partition, from)
			}
			for i := 0; i < len(found) && err == nil; i++ {
				if err = ctx.Err(); err == nil {
					err = visit(found[i])
				}
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
