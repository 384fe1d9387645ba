package lag

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// This file finds out whether a consumer group has skipped records that were deleted. Offsets alone do not show that. Between two
// checks, a group may move from 10 to 150 while the log start offset moves to 100. It may have read the records in time, or have jumped
// over them. So a check asks the leader for its "misses": the fetches that have failed because their records were deleted.

// watchedOffset is what one check hands to the next one about a group's offset in a partition.
type watchedOffset struct {
	deleted int64 // how many offsets lie between the committed one and the log start offset
	// isLasting says that two checks have found this offset below the log start offset. So no consumer is just about to commit
	// records that it has fetched in time.
	isLasting bool

	// If the leader has not responded, the next check judges the group's progress. It then needs the offset at which that progress
	// began (previous), and who has committed since.
	isUnchecked bool
	previous    int64
	committers  group.Committers
}

// groupCheck is one check of all consumer groups.
type groupCheck struct {
	reporter *Reporter
	watched  map[groupPartition]watchedOffset // the result of the last check
	groups   []group.Progress
	starts   map[protocol.TopicPartition]int64 // the log start offsets, or Unknown
	// reports has the leaders' reports on the partitions in which a group is or was below the log start offset.
	reports map[protocol.TopicPartition]replicastatus.LogStart
	askedAt time.Time // when the reports were requested
}

// newGroupCheck takes the progress of the groups. It leaves out the helper groups that only store how far a queue's dead letters were
// sent back.
func newGroupCheck(r *Reporter, watched map[groupPartition]watchedOffset) *groupCheck {
	groups := slices.DeleteFunc(r.Groups.TakeProgress(), func(g group.Progress) bool {
		return strings.HasPrefix(g.Group, sharestatus.ResendPrefix)
	})
	for _, g := range groups {
		for i, o := range g.Offsets {
			if w := watched[groupPartition{g.Group, o.TopicPartition}]; w.isUnchecked {
				g.Offsets[i].Previous = w.previous
			}
		}
	}
	return &groupCheck{reporter: r, watched: watched, groups: groups}
}

// readLogStarts asks the leaders for the log start offsets, and for their reports where a group is or was below one. It runs after the
// offsets are taken, so the reports have each miss that precedes one of the commits.
func (c *groupCheck) readLogStarts(ctx context.Context) {
	c.starts = map[protocol.TopicPartition]int64{}
	lowest := map[protocol.TopicPartition]int64{}
	for _, g := range c.groups {
		for _, o := range g.Offsets {
			offset := min(o.Previous, o.Offset)
			if other, isSeen := lowest[o.TopicPartition]; !isSeen || offset < other {
				lowest[o.TopicPartition] = offset
				c.starts[o.TopicPartition] = Unknown
			}
		}
	}
	c.reporter.fetchLogStarts(ctx, c.starts)
	var passed []protocol.TopicPartition
	for tp, start := range c.starts {
		if start != Unknown && lowest[tp] < start {
			passed = append(passed, tp)
		}
	}
	c.askedAt = time.Now()
	c.askForReports(ctx, passed)
}

// askForReports fills in c.reports. It leaves out a partition whose leader does not respond.
func (c *groupCheck) askForReports(ctx context.Context, partitions []protocol.TopicPartition) {
	c.reports = map[protocol.TopicPartition]replicastatus.LogStart{}
	snapshot := c.reporter.View.Snapshot()
	var terms []leaderTerm
	for _, tp := range partitions {
		if report, isOwn := c.reporter.ownLogStart(tp); isOwn {
			c.reports[tp] = report
		} else if term, hasLeader := termOf(snapshot, tp); hasLeader {
			terms = append(terms, term)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, lossReadTimeout)
	defer cancel()
	results := askLeaders[replicastatus.LogStart](ctx, c.reporter, replicastatus.LogStartName, terms)
	for _, term := range terms {
		result := results[term.leader][term.Topic]
		if start, isListed := result.Report[term.Partition]; isListed {
			c.reports[term.TopicPartition] = start
		} else if errors.Is(result.Err, report.ErrMissing) { // Kafka has no such report
			c.reports[term.TopicPartition] = replicastatus.LogStart{RecordsEnd: replicastatus.AssumedRecordsEnd(c.starts[term.TopicPartition])}
		}
	}
}

// ownLogStart returns the report on a partition that this broker leads.
func (r *Reporter) ownLogStart(tp protocol.TopicPartition) (report replicastatus.LogStart, isOwn bool) {
	if r.Replicas == nil {
		return report, false
	}
	report, err := r.Replicas.LogStart(tp)
	return report, err == nil
}

// judge returns the state of an offset, and how many records the group has skipped there since the last check.
func (c *groupCheck) judge(g group.Progress, o group.OffsetProgress) (w watchedOffset, skipped int64) {
	old := c.watched[groupPartition{g.Group, o.TopicPartition}]
	committers := g.Committers.With(old.committers)
	start := c.starts[o.TopicPartition]
	if start != Unknown && min(o.Previous, o.Offset) >= start {
		return watchedOffset{}, 0
	}
	report, isReported := c.reports[o.TopicPartition]
	if !isReported {
		return watchedOffset{deleted: old.deleted, isLasting: old.isLasting, isUnchecked: true, previous: o.Previous, committers: committers}, 0
	}
	skipped = c.missedRecords(o, committers.Clients, report.Misses)
	// A skip can also happen without a known miss: some clients look up the log start offset before they fetch, and a new leader knows
	// no earlier miss. An administrator's reset passes the deleted records too, but it is deliberate, and so is no skip.
	hasPassedDeleted := old.isLasting && o.Offset >= o.Previous+old.deleted
	if skipped == 0 && hasPassedDeleted && committers.HasConsumer {
		skipped = old.deleted
	}
	lacksRecords := o.Offset >= 0 && o.Offset < min(start, report.RecordsEnd) // RecordsEnd is the offset after the last deleted record
	if !lacksRecords {
		return watchedOffset{}, skipped
	}
	hasStayed := o.Offset == o.Previous
	wasBelow := hasStayed && old.deleted > 0
	if !wasBelow && !c.isStillCommitted(g.Group, o) {
		return watchedOffset{}, skipped
	}
	return watchedOffset{deleted: start - o.Offset, isLasting: wasBelow}, skipped
}

// missedRecords counts the offsets that the group has passed, and that one of its clients has failed to fetch before the commit.
func (c *groupCheck) missedRecords(o group.OffsetProgress, clients replicastatus.ClientSet, misses []replicastatus.Miss) (records int64) {
	counted := o.Previous // the offsets below it are counted already; misses can overlap
	for _, m := range misses {
		isPassed := o.Previous <= m.Offset && m.LogStart <= o.Offset
		precedesCommit := c.askedAt.UnixMilli()-m.AgeMS-1 <= o.CommitMS // both times are rounded down
		if isPassed && precedesCommit && clients.Overlaps(m.Client) && m.LogStart > counted {
			records += m.LogStart - max(m.Offset, counted)
			counted = m.LogStart
		}
	}
	return records
}

// isStillCommitted reads an offset again, after the log start offset. Kafka Streams commits in its repartition topics, and then
// deletes the records below that offset. An offset from before both steps would look like a loss.
func (c *groupCheck) isStillCommitted(id string, o group.OffsetProgress) bool {
	now, err := c.reporter.Groups.FetchOffsets(nil, id, []protocol.TopicPartition{o.TopicPartition})
	return err == nil && now[0].Offset == o.Offset && !now[0].Unstable
}
