package cleaner

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// compactor is the state that all compaction threads share.
//
// Concurrency: chooseMu is held by the thread that looks for a log, so that two threads never
// take the same one. mu guards the fields below it. It is not held while a log is read, because
// Status must not wait for a disk.
type compactor struct {
	throttle throttle
	chooseMu sync.Mutex

	mu      sync.Mutex
	threads int // number of running threads, without the first one
	states  map[*commitlog.Log]*state
	lastRun time.Time // when the logs were last checked
	ratio   float64   // the greatest dirty ratio at that time
}

// state is what the compactor knows about a log. Most logs have no state.
type state struct {
	busy        bool      // it is being compacted
	cleaned     time.Time // last compaction; zero: not since the start
	notBefore   time.Time // do not try again before; the reason is temporary
	uncleanable error     // the log's content cannot be compacted, for this reason
	since       time.Time // when uncleanable was set
	seen        bool      // found by the current check
}

// state returns the state of a log, and adds one if necessary. The caller holds mu.
func (c *compactor) state(log *commitlog.Log) *state {
	s := c.states[log]
	if s == nil {
		s = &state{}
		c.states[log] = s
	}
	return s
}

// compactFirst is the first thread. It starts the others.
func (c *Cleaner) compactFirst(ctx context.Context) {
	c.compactAll(ctx, func() bool {
		c.compactor.mu.Lock()
		defer c.compactor.mu.Unlock()
		for c.compactor.threads+1 < c.cfg.Compaction().Threads {
			c.compactor.threads++
			c.running.Go(func() { c.compactAll(ctx, c.threadNeeded) })
		}
		return true
	})
}

// threadNeeded reports whether a thread other than the first one should go on.
func (c *Cleaner) threadNeeded() bool {
	c.compactor.mu.Lock()
	defer c.compactor.mu.Unlock()
	wanted := c.compactor.threads+1 <= c.cfg.Compaction().Threads
	if !wanted {
		c.compactor.threads--
	}
	return wanted
}

// compactAll is the loop of a thread. It compacts one log after the other, and pauses when no
// log is dirty enough.
func (c *Cleaner) compactAll(ctx context.Context, goOn func() bool) {
	for ctx.Err() == nil && goOn() {
		if c.CompactNext(ctx) {
			continue
		}
		timer := time.NewTimer(max(c.cfg.Compaction().Backoff, time.Millisecond))
		select {
		case <-ctx.Done():
		case <-timer.C:
		}
		timer.Stop()
	}
}

// CompactNext compacts the log with the greatest dirty ratio. It returns false if there is
// nothing to do or the compaction failed. If the log's disk hangs, it returns, and the
// compaction goes on in the background.
func (c *Cleaner) CompactNext(ctx context.Context) bool {
	limits := c.cfg.Compaction()
	next, ok := c.choose(ctx, time.Now())
	if !ok {
		return false
	}
	ended := make(chan bool, 1)
	c.running.Go(func() { ended <- c.compact(ctx, next, limits) })
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for {
		select {
		case done := <-ended:
			return done
		case <-ticker.C:
			if next.log.Disk().Hangs() {
				return true
			}
		}
	}
}

func (c *Cleaner) compact(ctx context.Context, next candidate, limits config.Cleaner) bool {
	stats, err := newPass(next, limits, &c.compactor.throttle, time.Now()).run(ctx, c.cfg.Begin)
	if err == nil && c.cfg.Cleaned != nil {
		err = c.cfg.Cleaned(next.log)
	}
	c.done(ctx, next.log, limits, err)
	if err == nil {
		c.logger.Info("compacted a log", append([]any{"partition", next.log.Partition().String()}, stats.attrs()...)...)
	}
	return err == nil
}

// choose returns the log that needs compaction most, and marks it as busy.
func (c *Cleaner) choose(ctx context.Context, now time.Time) (best candidate, found bool) {
	k := &c.compactor
	k.chooseMu.Lock()
	defer k.chooseMu.Unlock()
	k.beginScan()
	ratio := 0.0
	logs := c.cfg.Compacted
	if logs == nil {
		logs = c.logs
	}
	for log := range logs() {
		if ctx.Err() != nil {
			return candidate{}, false
		}
		if !k.available(log, now) || !log.Config().Compact || log.Compactor.Paused() || log.Disk().Hangs() {
			continue
		}
		next, err := examine(log, now, c.logger)
		if err != nil {
			c.fail(log, err, now, c.cfg.Compaction())
			continue
		}
		ratio = max(ratio, next.ratio())
		if next.shouldCompact(log.Config()) && (!found || next.ratio() > best.ratio()) {
			best, found = next, true
		}
	}
	k.endScan(now, ratio)
	if found {
		k.markBusy(best.log)
	}
	return best, found
}

func (k *compactor) beginScan() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, s := range k.states {
		s.seen = false
	}
}

// available reports whether nothing is known that prevents the compaction of a log.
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
func (k *compactor) endScan(now time.Time, ratio float64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.lastRun, k.ratio = now, ratio
	for log, s := range k.states {
		if !s.seen && !s.busy {
			delete(k.states, log)
		}
	}
}

// markBusy notes that a log is being compacted.
func (k *compactor) markBusy(log *commitlog.Log) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.state(log).busy = true
}

// done handles the result of a compaction.
func (c *Cleaner) done(ctx context.Context, log *commitlog.Log, limits config.Cleaner, err error) {
	now := time.Now()
	if err != nil && ctx.Err() == nil {
		c.fail(log, err, now, limits) // before another thread can take the log
	}
	c.compactor.release(log, now, err == nil)
}

// release notes that a log is no longer being compacted.
func (k *compactor) release(log *commitlog.Log, now time.Time, cleaned bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := k.state(log)
	s.busy = false
	if cleaned {
		s.cleaned = now
	}
}

// fail handles the failure of a compaction. If the log's content is the reason, the log is not
// compacted again before the next start. Otherwise it is tried again later. The log can still
// be read and written, and other logs are compacted.
func (c *Cleaner) fail(log *commitlog.Log, err error, now time.Time, limits config.Cleaner) {
	partition := log.Partition().String()
	switch {
	case errors.Is(err, commitlog.ErrReplaced), errors.Is(err, errPolicyChanged):
		c.logger.Debug("a compaction was abandoned", "partition", partition, "err", err)
	case vfs.IsNoSpace(err):
		c.logger.Warn("the disk is too full to compact a log", "partition", partition, "err", err)
	case errors.Is(err, kerr.KafkaStorageError):
		// The disk has failed or the log was deleted meanwhile. Both are handled elsewhere.
		c.logger.Debug("a compaction was abandoned", "partition", partition, "err", err)
	default:
		c.compactor.markUncleanable(log, err, now)
		c.logger.Error("a log cannot be compacted; it stays readable and writable, and compaction is tried again after the next start",
			"partition", partition, "err", err)
		return
	}
	c.compactor.postpone(log, now.Add(limits.Backoff))
}

func (k *compactor) markUncleanable(log *commitlog.Log, err error, now time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := k.state(log)
	s.uncleanable, s.since, s.seen = err, now, true
}

func (k *compactor) postpone(log *commitlog.Log, until time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	s := k.state(log)
	s.notBefore, s.seen = until, true
}
