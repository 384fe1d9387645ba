package lag

import (
	"cmp"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
)

// maxEnds is how many end offsets are remembered for each partition.
const maxEnds = 32

// endHistory records which end offset a partition had at which time, sorted by offset. It is used to estimate when a record was
// written, without reading the record.
type endHistory []end

type end struct {
	offset      int64
	first, last time.Time // when the partition was first and last seen to end here
}

// add records the current end offset. oldest is the lowest offset for which an estimate may still be needed, so earlier
// entries are dropped.
func (e *endHistory) add(now time.Time, offset, oldest int64) {
	// Drop the entries above the new end. There are some if records were lost, or if the topic was created again.
	*e = slices.DeleteFunc(*e, func(one end) bool { return one.offset > offset })
	if n := len(*e); n > 0 && (*e)[n-1].offset == offset {
		(*e)[n-1].last = now
	} else {
		*e = append(*e, end{offset: offset, first: now, last: now})
	}
	// Keep one entry at or below oldest, because an estimate needs an entry on each side of its offset.
	for len(*e) > 1 && (*e)[1].offset <= oldest {
		*e = slices.Delete(*e, 0, 1)
	}
	if len(*e) > maxEnds {
		// Drop every second entry, but keep the first and the last. Estimates for old records get less exact.
		kept := (*e)[:0]
		for i, one := range *e {
			if i%2 == 0 || i == len(*e)-1 {
				kept = append(kept, one)
			}
		}
		*e = kept
	}
}

// written estimates when the record at offset was written, by interpolating between two entries. offset must be below the
// latest end. For a record that is older than the first entry, it returns the time of that entry.
func (e endHistory) written(offset int64) time.Time {
	// Writing the record has moved the end to offset+1. Find the first entry that had reached this end.
	endAfterRecord := offset + 1
	i, _ := slices.BinarySearchFunc(e, endAfterRecord, func(one end, offset int64) int { return cmp.Compare(one.offset, offset) })
	if i == 0 {
		return e[0].first
	}
	before, after := e[i-1], e[i]
	// Assume that the records between the two entries were written at a steady rate, from before.last to after.first.
	part := float64(endAfterRecord-before.offset) / float64(after.offset-before.offset)
	return before.last.Add(time.Duration(part * float64(after.first.Sub(before.last))))
}

// delay estimates how long the group's next record has been waiting. l is the group's lag in this partition, and must
// have been computed from the latest end in e.
func (e endHistory) delay(now time.Time, l Lag) time.Duration {
	if l.Lag == 0 {
		return 0
	}
	return now.Sub(e.written(l.Committed))
}

// endHistories has the ends of all partitions with a lag.
type endHistories map[protocol.TopicPartition]endHistory

// update adds the current end offsets (latest) to h, and forgets the partitions that latest lacks. Element i of the result has the
// ends of partitions[i]. It is a copy, because one scrape of the metrics may still use it while the next scrape updates h.
func (h endHistories) update(partitions []committedPartition, latest map[protocol.TopicPartition]answer[int64]) []endHistory {
	for tp := range h {
		if _, ok := latest[tp]; !ok {
			delete(h, tp)
		}
	}
	copies := make([]endHistory, len(partitions))
	for i, p := range partitions {
		end, known := latest[p.TopicPartition]
		if !known {
			continue
		}
		e := h[p.TopicPartition]
		e.add(end.at, end.value, p.oldest) // p.oldest is the lowest offset that any group has committed
		h[p.TopicPartition] = e
		copies[i] = slices.Clone(e)
	}
	return copies
}
