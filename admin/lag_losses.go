package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// This file finds the consumer groups that retention has overtaken, or is about to. The offsets show that with any broker. Two things
// need reports of Gracchus: whether unread offsets are only transaction markers, and what consumers have skipped already.

// groupLossReader collects the losses of groups: records that were deleted before a group has read them. It works on backlogs, the
// partitions in which a group is behind.
type groupLossReader struct {
	client       *kgo.Client
	patience     time.Duration // the timeout of each step
	losses       diagnose.GroupLosses
	unknownFacts []diagnose.UnknownFact // what could not be found out
}

// GroupLosses returns the problems of a group that has lost records to retention or DeleteRecords. lag comes from [Lags]. The second result
// says what could not be found out, apart from the unknown offsets of lag, and from reports that the brokers do not have.
func GroupLosses(ctx context.Context, client *kgo.Client, g Group, lag GroupLag) ([]diagnose.Problem, []diagnose.UnknownFact) {
	if len(lag.Partitions) == 0 {
		return nil, nil
	}
	ctx, cancel := WarningContext(ctx)
	defer cancel()
	r := groupLossReader{client: client, patience: WarningPatience}
	groups := []Group{g}
	backlogs := backlogsOf(groups, []GroupLag{lag})
	r.findDeleted(ctx, groups, backlogs)
	r.addBacklogs(backlogs)
	r.addSkips(ctx, groups)
	return r.losses.Problems(), slices.DeleteFunc(r.unknownFacts, func(u diagnose.UnknownFact) bool { return errors.Is(u.Err, ErrNoReports) })
}

// addUnknown keeps only the first error for each fact.
func (r *groupLossReader) addUnknown(what string, err error) {
	if err != nil && !slices.ContainsFunc(r.unknownFacts, func(u diagnose.UnknownFact) bool { return u.What == what }) {
		r.unknownFacts = append(r.unknownFacts, diagnose.UnknownFact{What: what, Err: err})
	}
}

func (r *groupLossReader) addBacklogs(backlogs []diagnose.Backlog) {
	for i := range backlogs {
		r.losses.AddBacklog(&backlogs[i])
	}
}

// backlogsOf returns the partitions in which groups are behind. lags has an element for each group.
func backlogsOf(groups []Group, lags []GroupLag) (backlogs []diagnose.Backlog) {
	for i, lag := range lags {
		if IsPositionGroup(groups[i].Name) { // it only tracks resent dead letters, and has no consumers
			continue
		}
		for _, p := range lag.Partitions {
			if p.Lag() > 0 {
				backlogs = append(backlogs, diagnose.Backlog{Position: p.position(groups[i].Name), LogStart: p.start, Lag: p.Lag()})
			}
		}
	}
	return backlogs
}

// findDeleted sets the field Deleted of the backlogs. It sends requests only for offsets below the log start offset.
func (r *groupLossReader) findDeleted(ctx context.Context, groups []Group, backlogs []diagnose.Backlog) {
	topics := map[string]bool{}
	isBelow := map[string]bool{} // by group
	for _, b := range backlogs {
		if b.Offset < b.LogStart {
			topics[b.Topic] = true
			isBelow[b.Group] = true
		}
	}
	if len(topics) == 0 {
		return
	}
	reports := partitionReports[replicastatus.LogStart](ctx, r.client, replicastatus.LogStartName, topics)
	offsets := r.readOffsetsAgain(ctx, slices.DeleteFunc(slices.Clone(groups), func(g Group) bool { return !isBelow[g.Name] }))
	for i := range backlogs {
		b := &backlogs[i]
		offset, isKnown := offsets[b.Group][b.Topic][b.Partition]
		if !isKnown {
			continue
		}
		recordsEnd := replicastatus.AssumedRecordsEnd(b.LogStart)
		if reported, isReported := reports[b.Topic][b.Partition]; isReported {
			recordsEnd = min(reported.RecordsEnd, b.LogStart)
		}
		if offset < recordsEnd {
			b.Deleted = b.LogStart - offset
		}
	}
}

// readOffsetsAgain returns the committed offsets by group. Kafka Streams commits in its repartition topics, and then deletes the
// records below that offset. So only an offset that is read after the log start offset proves a loss.
func (r *groupLossReader) readOffsetsAgain(ctx context.Context, groups []Group) map[string]Offsets {
	ctx, cancel := context.WithTimeout(ctx, r.patience)
	defer cancel()
	byGroup := map[string]Offsets{}
	for i, lag := range committedAt(ctx, r.client, groups, stableOffsets) {
		r.addUnknown("offsets below the start of a log", firstNonNil([]error{lag.Err, lag.offsetErr}))
		offsets := Offsets{}
		for _, p := range lag.Partitions {
			if p.Committed >= 0 {
				offsets.set(p.Topic, p.Partition, p.Committed)
			}
		}
		byGroup[groups[i].Name] = offsets
	}
	return byGroup
}

// addRetention sets the field Retention of the backlogs. Call it after findDeleted.
func (r *groupLossReader) addRetention(ctx context.Context, backlogs []diagnose.Backlog) {
	lagging := kadm.TopicsSet{}
	for _, b := range backlogs {
		lagging.Add(b.Topic, b.Partition)
	}
	facts := readRetention(ctx, r.client, lagging, r.patience)
	addUnknown := func(what string, err error) { r.addUnknown(what+" that some groups have yet to read", err) }
	near := map[string]bool{} // by topic
	for i := range backlogs {
		b := &backlogs[i]
		topic := facts[b.Topic]
		if topic.isCopy { // the group reads the source, and the mirror copies its offsets with a delay
			b.Deleted = 0
			continue
		}
		if topic.limitsErr != nil {
			r.addUnknown("the retention of topics in which groups have a lag", topic.limitsErr)
			continue
		}
		b.Retention = topic.of(b.Partition, max(b.Offset, b.LogStart), b.End, addUnknown)
		if b.IsNearRetention() {
			near[b.Topic] = true
		}
	}
	recordsEnds := partitionReports[int64](ctx, r.client, replicastatus.RecordsEndName, near)
	for i := range backlogs {
		b := &backlogs[i]
		recordsEnd, isReported := recordsEnds[b.Topic][b.Partition]
		if !isReported {
			recordsEnd = replicastatus.AssumedRecordsEnd(b.End)
		}
		leaveOutMarkers(b, recordsEnd)
	}
}

// leaveOutMarkers takes back a warning that may be only about transaction markers. recordsEnd is the offset after the last record.
func leaveOutMarkers(b *diagnose.Backlog, recordsEnd int64) {
	firstUnread := max(b.Offset, b.LogStart)
	switch {
	case b.Retention == nil:
	case firstUnread >= recordsEnd:
		b.Retention = nil
	case b.Retention.Old == 1 && firstUnread+1 < recordsEnd: // the one old offset may be a marker, followed by new records
		b.Retention.Old = 0
	}
}

// addSkips asks the coordinators which deleted records the groups have already skipped.
func (r *groupLossReader) addSkips(ctx context.Context, groups []Group) {
	ctx, cancel := context.WithTimeout(ctx, r.patience)
	defer cancel()
	coordinatorOf := map[string]int32{}
	for _, g := range groups {
		coordinatorOf[g.Name] = g.Coordinator
	}
	query := report.Query{Kind: report.Skips}
	if len(groups) == 1 {
		query.Name = groups[0].Name
	}
	const what = "the deleted records that consumers have skipped"
	coordinators := slices.Compact(slices.Sorted(maps.Values(coordinatorOf)))
	for _, reported := range Reports[report.SkipList](ctx, r.client, coordinators, query) {
		r.addUnknown(what, reported.Err)
		if n := reported.Report.Omitted; n > 0 {
			r.addUnknown(what, fmt.Errorf("broker %d leaves out %d more cases, which its metrics have", reported.Broker, n))
		}
		for _, skip := range reported.Report.Skips {
			if coordinator, isAsked := coordinatorOf[skip.Group]; isAsked && coordinator == reported.Broker {
				r.losses.AddSkip(skip)
			}
		}
	}
}
