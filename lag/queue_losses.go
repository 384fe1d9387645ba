package lag

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
)

const (
	lossInterval    = time.Minute      // between two checks
	lossReadTimeout = 10 * time.Second // the timeout of each read in a check
)

// QueueLosses counts the "lost" records of the share groups that this broker coordinates. These are records that a group has not
// processed yet, but that retention or DeleteRecords has already removed.
//
// The leader of a partition counts lost records too, but it learns of a group only at the group's first fetch. For a queue
// without workers, only QueueLosses can therefore report them.
type QueueLosses struct {
	reporter *QueueReporter
	logger   *slog.Logger
	running  async.Group
	latest   atomic.Pointer[[]loss] // the result of the latest check
}

// loss is the number of lost records of one queue in one partition.
type loss struct {
	groupPartition
	records int64
}

type groupPartition struct {
	group string
	protocol.TopicPartition
}

// WatchQueueLosses checks the share groups once a minute, until Stop.
func WatchQueueLosses(r *QueueReporter, logger *slog.Logger) *QueueLosses {
	l := &QueueLosses{reporter: r, logger: logger}
	l.latest.Store(new([]loss))
	l.running.Go(l.run)
	return l
}

// Stop returns when the checks have ended.
func (l *QueueLosses) Stop() { l.running.Stop() }

func (l *QueueLosses) run(ctx context.Context) {
	async.Every(ctx, lossInterval, func(time.Time) { l.check(ctx) })
}

// check computes the losses, and logs those that have grown. If a broker does not respond, the previous number stays.
func (l *QueueLosses) check(ctx context.Context) {
	// Read the log start offsets before the lags. Otherwise records that a group finishes between both reads could look lost.
	starts := l.readLogStarts(ctx)
	ctx, cancel := context.WithTimeout(ctx, lossReadTimeout)
	defer cancel()
	queues := l.reporter.Queues(ctx)

	before := map[groupPartition]int64{}
	for _, old := range *l.latest.Load() {
		before[old.groupPartition] = old.records
	}
	var losses []loss
	for _, q := range queues {
		for _, p := range q.Lags {
			key := groupPartition{q.Group, p.TopicPartition}
			records := before[key] // the number of lost records; it stays as it was if the log start offset or the lag is unknown
			if start, asked := starts[p.TopicPartition]; asked && start != Unknown && p.Lag != Unknown {
				// If the lag is larger than the whole log, the difference must have been deleted.
				inLog := max(p.End-start, 0)
				records = max(p.Lag-inLog, 0)
			}
			if records > before[key] {
				l.logger.Warn("retention or DeleteRecords has removed records that wait for the workers of a share group; "+
					"start workers, or raise the topic's retention",
					"group", q.Group, "partition", p.TopicPartition.String(), "records", records-before[key], "workers", q.Workers)
			}
			losses = append(losses, loss{groupPartition: key, records: records})
		}
	}
	l.latest.Store(&losses)
}

// readLogStarts returns the log start offset of each partition that a queue reads, or Unknown if its leader does not respond.
func (l *QueueLosses) readLogStarts(ctx context.Context) map[protocol.TopicPartition]int64 {
	starts := map[protocol.TopicPartition]int64{}
	snapshot := l.reporter.View.Snapshot()
	for _, g := range l.reporter.Groups.ShareGroups() {
		for _, key := range g.Partitions {
			if t, exists := snapshot.TopicByID(key.TopicID); exists {
				starts[protocol.TopicPartition{Topic: t.Name, Partition: key.Partition}] = Unknown
			}
		}
	}
	l.reporter.fetchLogStarts(ctx, starts)
	return starts
}

// fetchLogStarts is like FetchEnds for the log start offsets, and has its own timeout.
func (r *Reporter) fetchLogStarts(ctx context.Context, starts map[protocol.TopicPartition]int64) {
	ctx, cancel := context.WithTimeout(ctx, lossReadTimeout)
	defer cancel()
	r.fetchOffsets(ctx, replica.Earliest, starts)
}

// WriteMetrics writes the result of the latest check, by group and topic.
func (l *QueueLosses) WriteMetrics(w *metrics.Writer) {
	losses := *l.latest.Load()
	if len(losses) == 0 {
		return
	}
	lostLags := make([]Lag, len(losses)) // the lost part of each lag, in the form that writeSums takes
	for i, lost := range losses {
		lostLags[i] = Lag{Group: lost.group, TopicPartition: lost.TopicPartition, Lag: lost.records}
	}
	w.Family("gracchus_share_lag_deleted", metrics.GaugeKind, "Records of the share group's lag that retention or DeleteRecords has removed.")
	writeSums(w, "group", slices.All(lostLags), func(lost Lag) int64 { return lost.Lag })
}
