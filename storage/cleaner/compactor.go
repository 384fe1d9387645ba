package cleaner

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// compactor is the state that all compaction threads share. Each thread scans all logs, takes the one with the greatest dirty
// ratio, and compacts it.
//
// Concurrency: chooseMu is held by the thread that looks for a log, so that two threads never
// take the same one. mu guards the fields below it. It is not held while a log is read, because
// Status must not wait for a disk.
type compactor struct {
	rate budget.Rate // limits the bytes per second of all threads
	// For metrics: threadWaits counts the logs that have waited for a thread, and fullKeys the compactions whose keys did not all
	// fit into memory.
	threadWaits, fullKeys budget.Shortages

	chooseMu sync.Mutex
	waiting  map[*commitlog.Log]time.Time // since when each due log has waited for a free thread; chooseMu guards it

	mu           sync.Mutex
	extraThreads int // number of running threads, without the first one
	states       map[*commitlog.Log]*state
	ratio        float64 // the greatest dirty ratio when the logs were last checked
}

// state is what the compactor knows about a log. Most logs have no state.
type state struct {
	busy        bool      // it is being compacted
	notBefore   time.Time // after a temporary failure: the earliest time of the next try
	uncleanable error     // the log's content cannot be compacted, for this reason
	seen        bool      // the current scan has found the log, so it still exists
}

func (k *compactor) update(log *commitlog.Log, change func(*state)) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.states[log] == nil {
		k.states[log] = &state{}
	}
	change(k.states[log])
}

// choose returns the log that needs compaction most, and marks it as busy.
func (c *Cleaner) choose(ctx context.Context, now time.Time) (best candidate, found bool) {
	k := &c.compactor
	k.chooseMu.Lock()
	defer k.chooseMu.Unlock()
	k.beginScan()
	ratio := 0.0 // the greatest dirty ratio
	var due []*commitlog.Log
	logs := c.cfg.CompactedLogs // an optional shorter list, without the logs that are certainly not compacted
	if logs == nil {
		logs = c.logs
	}
	for log := range logs() {
		if ctx.Err() != nil {
			return candidate{}, false
		}
		available := k.available(log, now) // called first, because it must mark every log as seen
		if !available || !log.Config().Compact || log.Compactor.Paused() || log.Disk().Hangs() {
			continue
		}
		next, err := examine(log, now, c.logger)
		if err != nil {
			c.fail(log, err, now, c.cfg.Compaction())
			continue
		}
		ratio = max(ratio, next.ratio())
		if !next.shouldCompact(log.Config()) {
			continue
		}
		due = append(due, log)
		if !found || next.ratio() > best.ratio() {
			best = next
			found = true
		}
	}
	k.endScan(ratio)
	if found {
		k.update(best.log, func(s *state) { s.busy = true })
	}
	c.countWaits(best.log, due, now)
	return best, found
}

// beginScan clears state.seen for all logs. The scan sets it again for each log that it meets, and endScan removes the other states.
func (k *compactor) beginScan() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, s := range k.states {
		s.seen = false
	}
}

// available marks a log as seen, and reports whether its state allows a compaction now.
func (k *compactor) available(log *commitlog.Log, now time.Time) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := k.states[log]
	if s == nil {
		return true
	}
	s.seen = true
	return !s.busy && s.uncleanable == nil && !s.notBefore.After(now)
}

// endScan stores the result of the check, and removes the states of logs that no longer exist.
func (k *compactor) endScan(ratio float64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.ratio = ratio
	for log, s := range k.states {
		if !s.seen && !s.busy {
			delete(k.states, log)
		}
	}
}

// fail handles the failure of a compaction. If the log's content is the reason, the log is not
// compacted again until the broker restarts. Otherwise it is tried again later. The log can still
// be read and written, and other logs are compacted.
func (c *Cleaner) fail(log *commitlog.Log, err error, now time.Time, limits config.Cleaner) {
	partition := log.Partition().String()
	switch {
	case errors.Is(err, commitlog.ErrCompactionObsolete), errors.Is(err, errPolicyChanged): // the segments or cleanup.policy changed
		c.logger.Debug("a compaction was abandoned", "partition", partition, "err", err)
	case vfs.IsNoSpace(err):
		c.logger.Warn("the disk is too full to compact a log", "partition", partition, "err", err)
	case errors.Is(err, kerr.KafkaStorageError), errors.Is(err, commitlog.ErrDamaged):
		// The disk has failed, or the log is damaged or was deleted meanwhile. All that is handled elsewhere.
		c.logger.Debug("a compaction was abandoned", "partition", partition, "err", err)
	default:
		c.compactor.update(log, func(s *state) {
			s.uncleanable = err
			s.seen = true
		})
		c.logger.Error("a log cannot be compacted; it stays readable and writable, and compaction is tried again after the next start",
			"partition", partition, "err", err)
		return
	}
	// The reason is temporary.
	c.compactor.update(log, func(s *state) {
		s.notBefore = now.Add(limits.Backoff)
		s.seen = true // so that a scan that is under way keeps this state
	})
}
