package cleaner

import (
	"cmp"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// Budgets returns the usage of two limits, for the metrics: the compaction threads, and the memory in which compactions collect
// the keys of a log. That memory is divided equally among the threads, and a running compaction counts as if it used its whole
// share. The usages also say how often a log has waited for a thread (threadWaits), and how often keys did not fit (fullKeys).
func (c *Cleaner) Budgets() []budget.Usage {
	if c.cfg.Compaction == nil {
		return nil
	}
	k := &c.compactor
	limits := c.cfg.Compaction()
	busy := int64(k.busyLogs())
	return []budget.Usage{
		k.threadWaits.Usage("compactions", int64(limits.Threads), busy),
		k.fullKeys.Usage("compaction_keys", limits.DedupeBytes, busy*keyShare(limits)),
	}
}

// countWaits measures how long logs wait for a compaction thread. It is called when a thread has chosen one of the logs that are
// due for compaction. It counts the wait of the chosen log, if it had to wait. If all threads are busy now, it records in
// k.waiting since when the other due logs have waited. The caller holds chooseMu, which guards k.waiting.
func (c *Cleaner) countWaits(chosen *commitlog.Log, due []*commitlog.Log, now time.Time) {
	k := &c.compactor
	before := k.waiting
	if since, waited := before[chosen]; waited {
		k.threadWaits.CountWait(now.Sub(since))
	}
	k.waiting = nil
	if len(due) <= 1 || k.busyLogs() < c.cfg.Compaction().Threads { // no other log is due, or a free thread can take it
		return
	}
	k.waiting = make(map[*commitlog.Log]time.Time, len(due))
	for _, log := range due {
		k.waiting[log] = cmp.Or(before[log], now) // a log that was waiting already keeps its earlier time
	}
	delete(k.waiting, chosen)
}

func (k *compactor) busyLogs() (n int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, s := range k.states {
		if s.busy {
			n++
		}
	}
	return n
}
