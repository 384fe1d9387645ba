package admin

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/lists"
)

// OffsetFindings is what [CheckGroupOffsets] has found.
type OffsetFindings struct {
	BeyondEnd    []diagnose.Position    // the offsets that are beyond the end of their log
	Losses       []diagnose.Problem     // of the groups that retention has overtaken, or is about to
	UnknownFacts []diagnose.UnknownFact // what was not checked
}

var errNoLeader = errors.New("some of their partitions have no leader that responds")

// CheckGroupOffsets compares the committed offsets of consumer groups with their logs. The groups must come from [ListGroupsAt].
// The ends are read after the offsets, so a group that commits meanwhile does not seem to be ahead.
func CheckGroupOffsets(ctx context.Context, q TopicQuery, groups []Group) (f OffsetFindings) {
	metadata := func(context.Context) (*kmsg.MetadataResponse, error) { return withReachableLeaders(q.Metadata), nil }
	r := groupLossReader{client: q.Client, patience: q.patience()}
	const what = "some committed offsets"
	for some := range GroupsInParts(ctx, groups) {
		limited, cancel := context.WithTimeout(ctx, q.patience())
		lags, err := LagsAt(limited, q.Client, some, metadata)
		cancel()
		r.addUnknown(what, err)
		for i, lag := range lags {
			r.addUnknown(what, lag.Err)
			if !lag.complete {
				r.addUnknown(what, errNoLeader)
			}
			slices.SortFunc(lag.Partitions, PartitionLag.Compare)
			for _, p := range lag.Partitions {
				if position := p.position(some[i].Name); position.IsBeyondEnd() {
					f.BeyondEnd = append(f.BeyondEnd, position)
				}
			}
		}
		backlogs := backlogsOf(some, lags)
		r.findDeleted(ctx, some, backlogs)
		r.addRetention(ctx, backlogs)
		r.addBacklogs(backlogs)
	}
	r.addSkips(ctx, groups)
	f.Losses = r.losses.Problems()
	f.UnknownFacts = r.unknownFacts
	return f
}

// withReachableLeaders returns the metadata without the partitions whose leader is not among its brokers.
func withReachableLeaders(metadata *kmsg.MetadataResponse) *kmsg.MetadataResponse {
	brokers := BrokerIDs(metadata)
	isUnreachable := func(p kmsg.MetadataResponseTopicPartition) bool { return !slices.Contains(brokers, p.Leader) }
	reachable := *metadata
	reachable.Topics = slices.Clone(metadata.Topics)
	for i, t := range reachable.Topics {
		if slices.ContainsFunc(t.Partitions, isUnreachable) {
			reachable.Topics[i].Partitions = slices.DeleteFunc(slices.Clone(t.Partitions), isUnreachable)
		}
	}
	return &reachable
}

// QueuesBeyondEnd returns the start offsets that are beyond the end of their log. [Queues] reads the ends after the start offsets, so a
// busy queue does not seem to be ahead.
func QueuesBeyondEnd(queues []diagnose.Queue) (beyond []diagnose.Position) {
	for _, q := range queues {
		for _, p := range q.Partitions {
			position := diagnose.Position{
				Group: q.Name, IsQueue: true, Topic: p.Topic, Partition: p.Partition, Offset: p.StartOffset, End: p.EndOffset,
			}
			if position.IsBeyondEnd() {
				beyond = append(beyond, position)
			}
		}
	}
	return beyond
}

// WithoutLastGaps removes the positions in a gap at the end of their log. Clients see that log end before the gap, but its next record
// comes after it.
func WithoutLastGaps(ctx context.Context, client *kgo.Client, positions []diagnose.Position) []diagnose.Position {
	topics := map[string]bool{}
	for _, p := range positions {
		topics[p.Topic] = true
	}
	gaps := listGaps(ctx, client, topics)
	return lists.WithoutFunc(positions, func(p diagnose.Position) bool { return p.Offset <= gaps[p.Topic][p.Partition].Skip(p.End) })
}

// WithoutCopies removes the positions (offsets of groups) in topics that a mirror copies. There an offset beyond the end is no fault,
// because the mirror may not have copied that far yet. It also removes those in topics whose settings it cannot read, and then returns
// an error too.
func WithoutCopies(ctx context.Context, q TopicQuery, positions []diagnose.Position) ([]diagnose.Position, error) {
	if len(positions) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, q.patience())
	defer cancel()
	broker, err := q.settingsBroker(ctx)
	if err != nil {
		return nil, err
	}
	var topics []string
	for _, p := range positions {
		topics = append(topics, p.Topic)
	}
	slices.Sort(topics)
	described, err := describeTopics(ctx, broker, slices.Compact(topics), mirrorconfig.TopicState)
	if err != nil {
		return nil, err
	}
	kept := lists.Filter(positions, func(p diagnose.Position) bool {
		topic := described[p.Topic]
		return kerr.ErrorForCode(topic.ErrorCode) == nil && !mirrorconfig.StateOf(valuesOf(topic)).IsCopy()
	})
	return kept, firstTopicError(described)
}
