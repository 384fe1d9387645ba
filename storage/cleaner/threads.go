package cleaner

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// runFirstThread compacts logs until ctx ends. Before each log it starts further threads, up to the present value of
// log.cleaner.threads.
func (c *Cleaner) runFirstThread(ctx context.Context) {
	for ctx.Err() == nil {
		c.startExtraThreads(ctx)
		c.compactOrPause(ctx)
	}
}

func (c *Cleaner) startExtraThreads(ctx context.Context) {
	c.compactor.mu.Lock()
	defer c.compactor.mu.Unlock()
	for c.compactor.extraThreads < c.wantedExtraThreads() {
		c.compactor.extraThreads++
		c.running.Go(func() { c.runExtraThread(ctx) })
	}
}

// runExtraThread compacts logs until ctx ends or log.cleaner.threads is lowered.
func (c *Cleaner) runExtraThread(ctx context.Context) {
	for ctx.Err() == nil {
		if retired := c.retireIfSurplus(); retired {
			return
		}
		c.compactOrPause(ctx)
	}
}

// retireIfSurplus takes the calling thread out of the count if too many are running.
func (c *Cleaner) retireIfSurplus() (retired bool) {
	c.compactor.mu.Lock()
	defer c.compactor.mu.Unlock()
	if c.compactor.extraThreads <= c.wantedExtraThreads() {
		return false
	}
	c.compactor.extraThreads--
	return true
}

func (c *Cleaner) wantedExtraThreads() int { return c.cfg.Compaction().Threads - 1 }

// compactOrPause compacts one log. It pauses if no log is dirty enough, or if the compaction has failed.
func (c *Cleaner) compactOrPause(ctx context.Context) {
	skipPause := c.CompactNext(ctx)
	if !skipPause {
		async.Sleep(ctx, max(c.cfg.Compaction().Backoff, time.Millisecond))
	}
}

// CompactNext compacts the log with the greatest dirty ratio. It reports whether the thread should go on without a
// pause, which is false if there is nothing to do or the compaction has failed. If the log's disk hangs, it returns true without
// waiting, so that the thread can go on with logs on other disks. That compaction continues in the background.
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
		case succeeded := <-ended:
			return succeeded
		case <-ticker.C:
			if next.log.Disk().Hangs() {
				return true
			}
		}
	}
}

// compact compacts a log that choose has marked as busy, and clears that mark. It reports whether it has succeeded.
func (c *Cleaner) compact(ctx context.Context, next candidate, limits config.Cleaner) bool {
	stats, err := newPass(next, limits, &c.compactor.rate, time.Now()).run(ctx, c.cfg.BeforeReplace)
	if stats.KeysFull {
		c.compactor.fullKeys.CountRefusal()
	}
	if err == nil && c.cfg.OnCleaned != nil {
		err = c.cfg.OnCleaned(next.log)
	}
	if err != nil && ctx.Err() == nil {
		c.fail(next.log, err, time.Now(), limits) // before another thread can take the log
	}
	c.compactor.update(next.log, func(s *state) { s.busy = false })
	if err == nil {
		attrs := append([]any{"partition", next.log.Partition().String()}, stats.attrs()...)
		c.logger.Info("compacted a log", attrs...)
	}
	return err == nil
}
