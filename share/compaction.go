package share

import (
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/share/internal/queue"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// Compaction can remove a record from the log while it is in flight or waits for a retry. A fetch would notice that only when
// the wait is over, and until then the removed record would block the later records of its key. This file finds such records
// earlier.

// compactionCheck says how far a share-partition has followed the compaction of its log.
type compactionCheck struct {
	isRunning   atomic.Bool
	checkedUpTo atomic.Int64 // the offset up to which the log was compacted when the last complete check began
}

// followCompaction starts a check if the log was compacted since the last one. While compaction is paused, as it always is for a tiered
// log, no check starts. A fetch then finds any removed records later.
func (p *partition) followCompaction() {
	log, err := p.leadership.Log()
	if err != nil || !p.rules().OrderByKey || log.Compactor.Paused() {
		return
	}
	compactedUpTo := log.Compactor.CleanedOffset()
	if compactedUpTo <= 0 || compactedUpTo == p.compaction.checkedUpTo.Load() {
		return
	}
	wasRunning := p.compaction.isRunning.Swap(true)
	if wasRunning {
		return
	}
	p.manager.spawn(func() {
		defer p.compaction.isRunning.Store(false)
		for from := int64(0); from < compactedUpTo; {
			from, err = p.unblockKeys(log, Range{First: from, Last: compactedUpTo - 1})
			if err != nil || p.ctx.Err() != nil {
				return // the next call of followCompaction begins again
			}
		}
		p.compaction.checkedUpTo.Store(compactedUpTo)
	})
}

// unblockKeys finds the blocking records in r that compaction has removed, and ends their wait for a retry. One call examines a
// limited number of records. It returns the offset at which the next call goes on.
func (p *partition) unblockKeys(log *commitlog.Log, r Range) (next int64, err error) {
	p.acquiring.Lock() // fetches use p.reader too
	// Only the first unfinished record of a key can block others. blocking.Ranges has the offsets of those records.
	blocking, next, groupRules := p.beginCompactionCheck(r)
	// The reader needs the group's settings. Turn the TTL off for it, so that it decodes no batch just for its timestamps.
	rules := *groupRules
	rules.MessageTTL = 0
	var removed []Range
	// A run with Skip has no record to deliver.
	err = p.reader.eachRun(log, &blocking, &rules, func(run queue.LogRange) bool {
		if run.Skip {
			removed = append(removed, run.Range)
		}
		return true
	})
	p.acquiring.Unlock()
	p.endCompactionCheck(&blocking, removed)
	return next, err
}
