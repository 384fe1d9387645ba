package tiering

import (
	"cmp"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol/report/tierstatus"
)

// Status reports on those partitions of a tiered topic that this broker leads. It uses only what is in memory, so it waits neither
// for a disk nor for the remote store.
func (m *Manager) Status(topic string) []tierstatus.Partition {
	list := []tierstatus.Partition{}
	for tp := range m.replicas.OfTopic(topic) {
		t := m.leaderTask(tp)
		if t == nil {
			continue
		}
		if status, ok := t.status(); ok {
			// The task knows only its own failures. Add why consumers cannot read the remote records, if that is so.
			if f := m.cfg.ReadFailure(t.id, status.Start); f != nil {
				status.Failures = append(status.Failures, *f)
			}
			list = append(list, status)
		}
	}
	slices.SortFunc(list, func(a, b tierstatus.Partition) int { return cmp.Compare(a.Partition, b.Partition) })
	return list
}

// status describes the task's partition. ok is false if this broker no longer leads it.
func (t *task) status() (s tierstatus.Partition, ok bool) {
	log, err := t.currentLog()
	if err != nil {
		return s, false
	}
	// table is nil until the catalog has read it. t.hasReconciled becomes true later, when the task has compared the table with the
	// log.
	table := t.segmentStore.catalog.Loaded(t.id)
	s = tierstatus.Partition{
		Partition:  t.id.Partition,
		Loading:    table == nil || !t.hasReconciled.Load(),
		Start:      log.StartOffset(),
		LocalStart: log.LocalStartOffset(),
		Uploaded:   log.Tier.Uploaded(),
		End:        log.EndOffset(),
		LocalBytes: log.Size(),
		Failures:   t.failures.list(),
	}
	if s.Loading {
		return s, true
	}
	backlog := log.Tier.Backlog()
	totals := table.Totals()
	s.RemoteSegments = totals.Segments
	s.RemoteBytes = totals.Bytes
	if backlog.Segments > 0 {
		s.BehindSegments = int64(backlog.Segments)
		s.BehindBytes = backlog.SealedBytes
		s.Unstable = backlog.Unstable
		// Count from the task's start at the earliest. A topic that has just become tiered has old segments, but is not late with them.
		s.BehindSinceMS = max(backlog.Since.UnixMilli(), t.began.UnixMilli())
	}
	return s, true
}
