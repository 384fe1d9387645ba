package share

import (
	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// Compaction can remove a record from the log while it is in flight or waits for a retry. A fetch would notice that only when
// the wait is over, and until then the removed record would block the later records of its key. This file finds such records
// earlier.

// followCompaction starts a search for removed records if the log was compacted since the last search. While compaction is paused, as
// it always is for a tiered log, no search starts. A fetch then finds any removed records later.
func (s *sweeper) followCompaction() {
	log, err := s.leadership.Log()
	if err != nil || !s.rules().OrderByKey || log.Compactor.Paused() {
		return
	}
	compactedUpTo := log.Compactor.CleanedOffset()
	if compactedUpTo <= 0 || compactedUpTo == s.checkedUpTo.Load() {
		return
	}
	wasRunning := s.checksCompaction.Swap(true)
	if wasRunning {
		return
	}
	s.manager.spawn(func() {
		defer s.checksCompaction.Store(false)
		for from := int64(0); from < compactedUpTo; {
			from, err = s.finder.unblockKeys(log, Range{First: from, Last: compactedUpTo - 1})
			if err != nil || s.ctx.Err() != nil {
				return // the next call of followCompaction begins again
			}
		}
		s.checkedUpTo.Store(compactedUpTo)
	})
}

// unblockKeys finds the blocking records in r that compaction has removed, and ends their wait for a retry. One call examines a
// limited number of records. It returns the offset at which the next call goes on.
func (f *finder) unblockKeys(log *commitlog.Log, r Range) (next int64, err error) {
	f.mu.Lock()
	// Only the first unfinished record of a key can block others. blocking.Ranges has the offsets of those records.
	blocking, next, groupRules := f.events.beginCompactionCheck(r)
	// The reader needs the group's settings. Turn the TTL off for it, so that it decodes no batch just for its timestamps.
	rules := *groupRules
	rules.MessageTTL = 0
	var removed []Range
	// A run with Skip has no record to deliver.
	err = f.reader.eachRun(log, &blocking, &rules, func(run queue.LogRange) bool {
		if run.Skip {
			removed = append(removed, run.Range)
		}
		return true
	})
	f.mu.Unlock()
	f.events.endCompactionCheck(&blocking, removed)
	return next, err
}
