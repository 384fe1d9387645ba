package group

import (
	"cmp"
	"slices"

	"github.com/gracchus-mq/gracchus/coordinator"
)

// journalWrite is one write to __consumer_offsets. It has the oldest records of a journal, the queue of a group's unwritten records.
type journalWrite struct {
	records []journalRecord
	timeMS  int64
}

func (w *journalWrite) Size() (n int) {
	for i := range w.records {
		n += w.records[i].size()
	}
	return n
}

func (w *journalWrite) Kind() coordinator.Kind { return coordinator.Kind{} }

func (w *journalWrite) AppendTo(b *coordinator.BatchBuilder) {
	for _, r := range w.records {
		b.Key = append(b.Key[:0], r.key...)
		if r.value == nil {
			b.AddTombstone(w.timeMS)
			continue
		}
		b.Value = append(b.Value[:0], r.value...)
		b.Add(w.timeMS)
	}
}

// journalWriteBytes keeps a write that combines the records of several events within the default max.message.bytes.
const journalWriteBytes = 900 << 10

// nextWriteLength returns the number of records for the next write. It takes as many whole steps as fit. The records of a step
// should stay in one batch. j.maxBytes is set only after the log has refused a write as too large.
func (j *journal) nextWriteLength() int {
	fitting := j.countFitting(cmp.Or(j.maxBytes, journalWriteBytes))
	for n := fitting; n > 0; n-- {
		if j.queue[n-1].endsStep {
			return n
		}
	}
	// Not even the first step fits. Split it only if necessary.
	if wasRefused := j.maxBytes > 0; wasRefused {
		return max(fitting, 1)
	}
	// Try the step whole, because the log compresses a large batch.
	return slices.IndexFunc(j.queue, func(r journalRecord) bool { return r.endsStep }) + 1
}

// countFitting returns how many records from the front of the queue fit into maxBytes.
func (j *journal) countFitting(maxBytes int) int {
	size := 0
	for i := range j.queue {
		size += j.queue[i].size()
		if size > maxBytes {
			return i
		}
	}
	return len(j.queue)
}
