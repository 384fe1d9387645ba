// Package cleaner applies retention and compaction to the logs.
//
// Retention runs over all logs every log.retention.check.interval.ms, and when a disk is full.
// Each log removes its oldest segments: those below the log start offset, whatever the topic's
// policy is, and with cleanup.policy=delete those that are too old or exceed the topic's size.
// The log itself decides which segments it may remove, and keeps everything above the high
// watermark (see commitlog.DeleteExpired). The logs of one disk are processed one after the
// other. The work is only renaming, because the files are removed later. A disk that hangs
// delays neither retention nor compaction on other disks.
//
// Compaction is for topics with cleanup.policy=compact. It keeps only the newest record of each key. It takes the log with the largest
// dirty ratio first, and replaces its segments with smaller ones. The part of a log that was compacted before is clean, and the rest is
// dirty. The cleaned offset is the border between them, and the dirty ratio is the share of the dirty bytes. A pass is one compaction
// of one log, or one run of retention. A thread is a goroutine, as counted by log.cleaner.threads.
//
// A compacted segment ends at the same offset as the segments that it replaces. If their last
// records were removed, an empty batch keeps that offset. So a log cannot lose its end, recovery
// sees no gaps, and after a crash it is clear which old segments a new one replaces. (Kafka writes
// such a batch only at the end of the last segment.)
//
// Followers replicate these empty batches like any others. But a response to a consumer skips leading empty batches if records
// follow them, because some clients get stuck on a response without records.
//
// The files of the package:
//
//	cleaner.go       background work and retention
//	threads.go       the goroutines that compact one log after the other
//	compactor.go     choose the next log, and remember failures
//	budgets.go       how often threads and memory were short
//	status.go        the status of compaction
//	plan.go          how dirty a log is, where compaction must end, groups of segments
//	pass.go          one compaction of one log
//	pass_keys.go     its first half: find the newest record of each key
//	copier.go        its second half: write the new segments
//	filter.go        which records of a batch stay
//	keys.go          key → newest offset, in bounded memory
//	transactions.go  aborted records, and markers that are no longer needed
//	throttle.go      limit of bytes per second
package cleaner

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// Config holds the cleaner's settings and callbacks.
type Config struct {
	InitialDelay  time.Duration // log.initial.task.delay.ms
	CheckInterval time.Duration // log.retention.check.interval.ms; ≤ 0: no retention

	// Compaction returns the current settings of compaction, which may change at run time. If the
	// function is nil, there is no compaction.
	Compaction func() config.Cleaner
	// CompactedLogs, if set, yields at least the logs with cleanup.policy=compact. It saves looking at all logs.
	CompactedLogs func() iter.Seq[*commitlog.Log]
	// BeforeReplace, if set, is called during a compaction, after the whole log has been synced and before
	// segments are replaced. It must write the log's recovery point to its checkpoint file. After a
	// crash, the compacted part is then neither recovered nor read again for the producers' states. It must also write
	// the high watermark, on which commitlog.Compactor.MayHaveUsed relies.
	BeforeReplace func(*commitlog.Log) error
	// OnCleaned, if set, is called when a log's cleaned offset, up to which it is compacted, has
	// changed. It must write that offset to its checkpoint file.
	OnCleaned func(*commitlog.Log) error
}

// Cleaner applies retention and compaction to a set of logs.
type Cleaner struct {
	cfg    Config
	logs   func() iter.Seq[*commitlog.Log]
	logger *slog.Logger

	retainRequest chan struct{} // holds one request
	cancel        context.CancelFunc
	running       sync.WaitGroup

	retaining sync.Map // its keys are the log directories with a running retention pass

	compactor compactor
}

// New returns a cleaner. It calls logs at the beginning of each pass.
func New(cfg Config, logs func() iter.Seq[*commitlog.Log], logger *slog.Logger) *Cleaner {
	c := &Cleaner{cfg: cfg, logs: logs, logger: logger, retainRequest: make(chan struct{}, 1)}
	c.compactor.states = map[*commitlog.Log]*state{}
	return c
}

// RetainSoon starts the next retention pass at once. It may be called at any time and never
// blocks.
func (c *Cleaner) RetainSoon() { async.Signal(c.retainRequest) }

// Start starts the background work and returns at once. Call it only once.
func (c *Cleaner) Start(ctx context.Context) error {
	background, cancel := context.WithCancel(context.WithoutCancel(ctx))
	c.cancel = cancel
	if c.cfg.CheckInterval > 0 {
		c.running.Go(func() { c.run(background) })
	}
	if c.cfg.Compaction != nil && c.cfg.Compaction().Enable {
		c.running.Go(func() { c.runFirstThread(background) }) // it starts the other goroutines of compaction
	}
	return nil
}

// Stop ends the work, and waits for that. Retention stops after its current log, and a compaction
// after its current segment.
func (c *Cleaner) Stop(context.Context) error {
	if c.cancel != nil {
		c.cancel()
	}
	c.running.Wait()
	return nil
}

// run starts the retention passes, with one goroutine for each log directory.
func (c *Cleaner) run(ctx context.Context) {
	timer := time.NewTimer(c.cfg.InitialDelay)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-c.retainRequest:
		}
		for dir, logs := range c.byDirectory(ctx) {
			// Skip a directory whose previous pass is still running, for example because its disk hangs.
			if _, running := c.retaining.LoadOrStore(dir, true); !running {
				c.running.Go(func() {
					defer c.retaining.Delete(dir)
					c.retain(ctx, logs)
				})
			}
		}
		timer.Reset(c.cfg.CheckInterval)
	}
}

func (c *Cleaner) byDirectory(ctx context.Context) map[string][]*commitlog.Log {
	dirs := map[string][]*commitlog.Log{}
	for log := range c.logs() {
		if ctx.Err() != nil {
			break
		}
		dir := log.Disk().Path()
		dirs[dir] = append(dirs[dir], log)
	}
	return dirs
}

// retain applies retention to logs and returns the number of removed segments. A log that fails
// is skipped.
func (c *Cleaner) retain(ctx context.Context, logs []*commitlog.Log) (segments int) {
	begun := time.Now()
	for _, log := range logs {
		if ctx.Err() != nil {
			break
		}
		n, err := log.Retention.DeleteExpired(time.Now())
		segments += n
		// A storage error means that the disk has failed or the log was deleted meanwhile. Both
		// are handled elsewhere.
		if err != nil && !errors.Is(err, kerr.KafkaStorageError) {
			c.logger.Error("retention failed", "partition", log.Partition().String(), "err", err)
		}
	}
	if segments > 0 {
		c.logger.Info("retention dropped segments", "count", segments, "took", time.Since(begun).Round(time.Millisecond))
	}
	return segments
}
