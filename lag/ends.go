package lag

import (
	"cmp"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// maxEnds is how many ends of a partition are remembered.
const maxEnds = 32

// ends remembers where a partition ended at which time, with rising offsets. From that it estimates when
// a record was written, without reading the record.
type ends []end

type end struct {
	offset      int64
	first, last time.Time // when the partition was first and last seen to end here
}

// add remembers the current end. Nobody asks for records below oldest.
func (e *ends) add(now time.Time, offset, oldest int64) {
	// The end falls if records were lost, or if the topic was created again.
	*e = slices.DeleteFunc(*e, func(one end) bool { return one.offset > offset })
	if n := len(*e); n > 0 && (*e)[n-1].offset == offset {
		(*e)[n-1].last = now
	} else {
		*e = append(*e, end{offset, now, now})
	}
	for len(*e) > 1 && (*e)[1].offset <= oldest {
		*e = slices.Delete(*e, 0, 1)
	}
	if len(*e) > maxEnds {
		// Drop every second one between the first and the last. Estimates for old records get less exact.
		kept := (*e)[:0]
		for i, one := range *e {
			if i%2 == 0 || i == len(*e)-1 {
				kept = append(kept, one)
			}
		}
		*e = kept
	}
}

// written estimates when the record at offset was written, which must be below the latest end. For
// records that are older than the first end, it returns the time of that end.
func (e ends) written(offset int64) time.Time {
	i, _ := slices.BinarySearchFunc(e, offset+1, func(one end, offset int64) int { return cmp.Compare(one.offset, offset) })
	if i == 0 {
		return e[0].first
	}
	before, after := e[i-1], e[i]
	part := float64(offset+1-before.offset) / float64(after.offset-before.offset)
	return before.last.Add(time.Duration(part * float64(after.first.Sub(before.last))))
}

// history has the ends of all partitions with a lag.
type history map[protocol.TopicPartition]*ends

// delays remembers the ends of partitions, and forgets other partitions. It returns for how long the next record
// of each lag has waited for the group. The lags have these ends.
func (h history) delays(now time.Time, lags []Lag, latest map[protocol.TopicPartition]answer[int64]) []time.Duration {
	oldest := make(map[protocol.TopicPartition]int64, len(latest)) // committed offsets
	for i := range lags {
		l := &lags[i]
		if committed, ok := oldest[l.TopicPartition]; !ok || l.Committed < committed {
			oldest[l.TopicPartition] = l.Committed
		}
	}
	for tp := range h {
		if _, ok := latest[tp]; !ok {
			delete(h, tp)
		}
	}
	for tp, end := range latest {
		if h[tp] == nil {
			h[tp] = &ends{}
		}
		h[tp].add(end.at, end.value, oldest[tp])
	}
	delays := make([]time.Duration, len(lags))
	for i := range lags {
		if l := &lags[i]; l.Lag > 0 {
			delays[i] = now.Sub(h[l.TopicPartition].written(l.Committed))
		}
	}
	return delays
}
