package machine

import "github.com/gracchus-mq/gracchus/share/internal/queue"

// In an ordered queue, some records are "undeliverable": they have expired, or compaction has removed them. This file has the
// events with which the queue skips such records, so that they do not hold up their keys, even during a back-off.

// Successors takes ranges that the caller has looked up in the log. It returns the offsets that wait behind the undeliverable records
// among them, because they have the same keys. These may have expired or been removed too. The caller looks them up as well, and
// reports the undeliverable ones in Found.Successors.
func (m *Machine[F, A]) Successors(lookup *Lookup, ranges []queue.LogRange, in Input) []queue.Range {
	if !m.isCurrent(lookup.generation) {
		return nil
	}
	return m.queue.Keys().Successors(ranges, in.Rules)
}

// FirstOfKeys returns, in lookup.Ranges, the offsets in r whose records are the first unfinished ones of their keys. These are
// the records that others wait for. It may examine only the beginning of r, and next is the offset at which the next call
// goes on. The caller looks the offsets up in the log, and passes those without a record to MarkRemoved.
func (m *Machine[F, A]) FirstOfKeys(r queue.Range, in Input) (lookup Lookup, next int64) {
	if m.queue == nil {
		return lookup, r.Last + 1 // no queue is loaded; one that is loaded later reads its keys from the log as it is then
	}
	r.First = max(r.First, in.LogStart)
	lookup = Lookup{Start: m.queue.Start(), LogEnd: in.LogEnd, generation: m.generation}
	lookup.Ranges, next = m.queue.Keys().BlockingOffsets(r)
	return lookup, next
}

// MarkRemoved ends the back-offs of records that compaction has removed, because there is no retry to wait for. lookup is the
// result of FirstOfKeys.
func (m *Machine[F, A]) MarkRemoved(lookup *Lookup, removed []queue.Range, in Input) {
	if m.isCurrent(lookup.generation) {
		m.queue.Keys().MarkRemoved(removed)
	}
	m.Step(in)
}
