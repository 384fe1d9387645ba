package lag

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
)

const (
	// Groups are checked more often than queues, because "gracchus doctor" learns of skipped records only from the checks.
	// The time between two checks grows with the number of offsets, from leastGroupInterval to lossInterval.
	leastGroupInterval = 10 * time.Second
	intervalPerOffset  = 200 * time.Microsecond
	// skipsCountFor is how long after a group's last skip in a topic its skipped records are still reported.
	skipsCountFor = 24 * time.Hour
)

// GroupLosses counts the records that retention or DeleteRecords has removed before a consumer group has read them. It covers the
// groups that this broker coordinates. Such records are "deleted" while the committed offset is below the log start offset. They are
// "skipped" once a consumer has moved the offset past them. The number of skipped records is kept only in this broker's memory.
type GroupLosses struct {
	reporter *Reporter
	logger   *slog.Logger
	running  async.Group
	latest   atomic.Pointer[groupLossReport]

	// Only the goroutine of the checks uses the other fields.
	watched  map[groupPartition]watchedOffset // what the next check needs to know; only for offsets that have something to watch
	losses   map[groupTopic]GroupLoss         // only those with deleted or skipped records
	logLimit loglimit.Limit
}

// GroupLoss is what a group has lost in one topic. The counts are offsets, so they include transaction markers and aborted records.
type GroupLoss struct {
	Group, Topic     string
	Deleted, Skipped int64
	lastSkip         time.Time
}

// groupTopic has the topic's id, so that a new topic does not inherit the losses of a deleted one.
type groupTopic struct {
	group, topic string
	topicID      protocol.TopicID
}

// groupLossReport is the result of a check.
type groupLossReport struct {
	losses    []GroupLoss // sorted by group and topic
	unchecked int64       // the offsets whose leader has not responded
}

// NewGroupLosses returns a GroupLosses that checks nothing before Start. A coordinator can have only one.
func NewGroupLosses(r *Reporter, logger *slog.Logger) *GroupLosses {
	l := &GroupLosses{reporter: r, logger: logger}
	l.latest.Store(&groupLossReport{})
	return l
}

// Start checks the groups regularly, until Stop.
func (l *GroupLosses) Start(context.Context) error {
	l.running.Go(l.run)
	return nil
}

// Stop returns when the checks have ended.
func (l *GroupLosses) Stop() { l.running.Stop() }

func (l *GroupLosses) run(ctx context.Context) {
	interval := leastGroupInterval
	for async.Sleep(ctx, interval) == nil {
		offsets := l.check(ctx)
		interval = min(max(time.Duration(offsets)*intervalPerOffset, leastGroupInterval), lossInterval)
	}
}

// check brings the losses up to date, and logs those that have grown. It returns the number of committed offsets.
func (l *GroupLosses) check(ctx context.Context) (offsets int) {
	c := newGroupCheck(l.reporter, l.watched)
	c.readLogStarts(ctx)
	snapshot := l.reporter.View.Snapshot()
	watched := map[groupPartition]watchedOffset{}
	found := map[groupTopic]GroupLoss{} // with only the new skips
	var unchecked int64
	for _, g := range c.groups {
		offsets += len(g.Offsets)
		for _, o := range g.Offsets {
			topic, exists := snapshot.Topic(o.Topic)
			if !exists { // the coordinator is about to remove the offset
				continue
			}
			w, skipped := c.judge(g, o)
			if w != (watchedOffset{}) {
				watched[groupPartition{g.Group, o.TopicPartition}] = w
			}
			if w.isUnchecked {
				unchecked++
			}
			key := groupTopic{group: g.Group, topic: o.Topic, topicID: topic.ID}
			if _, hasLost := l.losses[key]; hasLost || w.deleted > 0 || skipped > 0 {
				sum := found[key]
				found[key] = GroupLoss{Group: g.Group, Topic: o.Topic, Deleted: sum.Deleted + w.deleted, Skipped: sum.Skipped + skipped}
			}
		}
	}
	l.watched = watched
	l.update(found)
	sorted := slices.SortedFunc(maps.Values(l.losses), func(a, b GroupLoss) int {
		return cmp.Or(strings.Compare(a.Group, b.Group), strings.Compare(a.Topic, b.Topic))
	})
	l.latest.Store(&groupLossReport{losses: sorted, unchecked: unchecked})
	return offsets
}

// update replaces the losses by those that a check has found, and adds the earlier skips to them. So a loss ends with the group's
// last offset in the topic.
func (l *GroupLosses) update(found map[groupTopic]GroupLoss) {
	now := time.Now()
	for key, loss := range found {
		old := l.losses[key]
		if loss.Deleted > old.Deleted {
			l.warn("retention or DeleteRecords has removed records that a consumer group has not read; "+
				"start its consumers, raise the topic's retention, or delete the group", key, loss.Deleted-old.Deleted)
		}
		loss.lastSkip = old.lastSkip
		if loss.Skipped > 0 {
			l.warn("a consumer group has skipped records that retention or DeleteRecords had removed", key, loss.Skipped)
			loss.lastSkip = now
		}
		if now.Sub(old.lastSkip) < skipsCountFor {
			loss.Skipped += old.Skipped
		}
		found[key] = loss
	}
	maps.DeleteFunc(found, func(_ groupTopic, loss GroupLoss) bool { return loss.Deleted == 0 && loss.Skipped == 0 })
	l.losses = found
	if n := l.logLimit.Suppressed(); n > 0 {
		l.logger.Warn("more consumer groups have lost records than the log names; run gracchus doctor", "lines", n)
	}
}

func (l *GroupLosses) warn(message string, key groupTopic, records int64) {
	if l.logLimit.Allow() {
		l.logger.Warn(message, "group", loglimit.Shorten(key.group), "topic", key.topic, "records", records)
	}
}

// Losses returns the result of the latest check, sorted by group and topic. The caller must not change it.
func (l *GroupLosses) Losses() []GroupLoss { return l.latest.Load().losses }

// WriteMetrics writes the result of the latest check. Only a group with a loss has series.
func (l *GroupLosses) WriteMetrics(w *metrics.Writer) {
	latest := l.latest.Load()
	w.Gauge("gracchus_consumergroup_losses_unchecked",
		"Committed offsets that were not compared with the log start offset, because no leader has responded.", latest.unchecked)
	w.Gauge("gracchus_consumergroup_losses", "Pairs of a group and a topic with deleted or skipped records.", int64(len(latest.losses)))
	w.Family("gracchus_consumergroup_lag_deleted", metrics.GaugeKind,
		"Records of the group's lag that retention or DeleteRecords has removed.")
	for _, loss := range latest.losses {
		w.Int(loss.Deleted, "consumergroup", loss.Group, "topic", loss.Topic)
	}
	w.Family("gracchus_consumergroup_skipped_records", metrics.GaugeKind,
		"Removed records that the group's consumers have skipped. They count until a day has passed without a skip.")
	for _, loss := range latest.losses {
		w.Int(loss.Skipped, "consumergroup", loss.Group, "topic", loss.Topic)
	}
}
