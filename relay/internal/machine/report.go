package machine

import (
	"cmp"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
	"github.com/gracchus-mq/gracchus/relay/internal/state"
)

// Counts are those statistics of a partition that are cheap to get after each call of Machine.Step.
type Counts struct {
	Undecided  int64 // half messages that wait for a decision
	Unanswered int64 // undecided half messages with more than one check
	Waiting    int64 // timers that wait for their due time
	WithoutID  int64 // timers without the header relay.id
	Ready      int64 // records that are still queued for a target
	// HandledOffsets counts the offsets that need no more reading: all below the read position, and the Machine's control records
	// above it. The log end offset minus HandledOffsets is thus the number of unread records of producers.
	HandledOffsets int64
	Memory         int64 // bytes of pending records, queues and ids
	Cached         int64 // bytes of record contents in the cache
	// OverdueFromMS is the earliest time at which a pending record is due, or at which a queue became blocked. It is 0 if there is
	// neither. Once that time has passed, the partition counts as overdue.
	OverdueFromMS int64
	// WrittenByKind counts the written records by their kind, which says why a record was forwarded. Only the kinds with an
	// ErrorName are failures, such as that of a record that matches no route. Report shows only those kinds.
	WrittenByKind [state.Kinds]int64
	// DedupIDs is the number of ids that are remembered for deduplication. Duplicates counts the
	// records that were dropped as duplicates since this broker loaded the partition.
	DedupIDs, Duplicates int64
}

// Pending returns the number of pending records among those that the Machine has read.
func (c *Counts) Pending() int64 { return c.Undecided + c.Waiting + c.Ready }

// Report returns the counts of a running partition whose log ends at end.
func (c *Counts) Report(end, nowMS int64) relaystatus.Partition {
	p := relaystatus.Partition{
		State:      relaystatus.Running,
		Undecided:  c.Undecided,
		Unanswered: c.Unanswered,
		Waiting:    c.Waiting,
		Ready:      c.Ready,
		WithoutID:  c.WithoutID,
		Unread:     max(end-c.HandledOffsets, 0),
		DedupIDs:   c.DedupIDs,
		Duplicates: c.Duplicates,
	}
	if c.OverdueFromMS != 0 {
		p.OverdueMS = max(nowMS-c.OverdueFromMS, 0)
	}
	for kind, n := range c.WrittenByKind {
		if name := state.Kind(kind).ErrorName(); name != "" && n > 0 {
			if p.Failed == nil {
				p.Failed = map[string]int64{}
			}
			p.Failed[name] = n
		}
	}
	return p
}

// Counts returns the current statistics.
func (m *Machine) Counts() Counts {
	s := m.state
	undecided, unanswered := s.Records.Undecided()
	c := Counts{
		Undecided:      int64(undecided),
		Unanswered:     int64(unanswered),
		Waiting:        int64(s.Records.Len() - undecided),
		Ready:          int64(s.Queues.Ready()),
		WithoutID:      int64(s.Records.WithoutID()),
		DedupIDs:       int64(s.Window.Len()),
		Duplicates:     m.dedup.duplicates,
		HandledOffsets: s.Position + m.journal.ownRecordCount,
		Memory:         s.Memory(),
		Cached:         int64(m.payloads.cache.bytes()),
		WrittenByKind:  m.dispatcher.writtenByKind,
	}
	if _, r, ok := s.Records.Next(); ok { // the timer or half message that is due first
		c.OverdueFromMS = max(r.Due, 1) // 0 would mean that nothing is due
	}
	for l := range m.dispatcher.failing {
		if c.OverdueFromMS == 0 || l.failingSinceMS < c.OverdueFromMS {
			c.OverdueFromMS = l.failingSinceMS
		}
	}
	return c
}

// Blocked returns the queues whose targets are failing. The queue that has been blocked longest comes first.
func (m *Machine) Blocked() (blocked []relaystatus.Blocked) {
	for l := range m.dispatcher.failing {
		if q := m.state.Queues.Get(l.target); q != nil {
			blocked = append(blocked, relaystatus.Blocked{
				Topic: l.target.Topic, Partition: l.target.Partition, Records: int64(len(q.Records)), SinceMS: l.failingSinceMS, Error: l.err.Error(),
			})
		}
	}
	slices.SortFunc(blocked, func(a, b relaystatus.Blocked) int {
		return cmp.Or(cmp.Compare(a.SinceMS, b.SinceMS), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return blocked[:min(len(blocked), relaystatus.MaxListed)]
}

// Next returns the undecided and waiting records that are due first.
func (m *Machine) Next() (next []relaystatus.Record) {
	for _, r := range m.state.Records.First(relaystatus.MaxListed) {
		shown := relaystatus.Record{Offset: r.Source, State: relaystatus.Waiting, DueMS: r.Due, Checks: r.Checks}
		if r.Stage.IsHalf() {
			shown.State = relaystatus.Undecided
		}
		next = append(next, shown)
	}
	return next
}

// IsBlocked reports whether the last attempt of some queue has failed.
func (m *Machine) IsBlocked() bool { return len(m.dispatcher.failing) > 0 }
