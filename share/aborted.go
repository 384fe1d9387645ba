package share

import (
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// abortedCache has the aborted transactions of a range of offsets below the last stable offset. They never
// change.
type abortedCache struct {
	from, upTo int64
	list       []commitlog.AbortedTxn
}

// abortedAhead is the number of offsets for which one look-up finds the aborted transactions.
const abortedAhead = 2048

// has reports whether a batch below the last stable offset belongs to an aborted transaction.
func (c *abortedCache) has(log *commitlog.Log, b batch) (bool, error) {
	if b.first < c.from || b.first >= c.upTo {
		upTo := min(b.first+abortedAhead, log.LastStableOffset())
		list, err := log.Reader.AbortedTransactions(b.first, upTo)
		if err != nil {
			return false, err
		}
		*c = abortedCache{from: b.first, upTo: upTo, list: list}
	}
	for _, t := range c.list {
		if t.ProducerID == b.producerID && t.FirstOffset <= b.first && b.first <= t.LastOffset {
			return true, nil
		}
	}
	return false, nil
}
