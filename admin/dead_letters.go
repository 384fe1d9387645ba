package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// This file finds the dead letters that have not been resent yet.

// PositionGroup returns the name of the consumer group that tracks the resending of a share group's dead letters. Its
// committed offsets are the positions in the dead letter topic up to which letters were resent. The name is also the
// transactional id of the resend.
func PositionGroup(shareGroup string) string { return sharestatus.ResendPrefix + shareGroup }

// IsPositionGroup reports whether a group has the name of a [PositionGroup].
func IsPositionGroup(group string) bool { return strings.HasPrefix(group, sharestatus.ResendPrefix) }

// Counted is the number of offsets in a dead letter topic that were not resent yet, or an error.
type Counted struct {
	Letters int64
	Err     error
}

// CountLetters counts the letters of share groups that were not resent yet. topics has the dead letter topic of each group.
// A count can be too high in two cases. If groups share a topic, it includes the letters of the other groups. If the user may not
// describe the [PositionGroup], it includes the letters that were resent.
func CountLetters(ctx context.Context, client *kgo.Client, topics map[string]string) map[string]Counted {
	if len(topics) == 0 {
		return nil
	}
	admin := kadm.NewClient(client)
	logs := ListLogs(ctx, admin, slices.Compact(slices.Sorted(maps.Values(topics)))...) // the start and end offsets
	gaps := logs.Gaps(ctx, client)
	var groups []string
	for group := range topics {
		groups = append(groups, PositionGroup(group))
	}
	fetched := admin.FetchManyOffsets(ctx, groups...)
	counts := map[string]Counted{}
	for group, topic := range topics {
		positions := fetched[PositionGroup(group)]
		// One forbidden topic fails the list of all topics. In that case, ask for this group's topic alone.
		topicLogs, topicGaps := logs, gaps
		if len(topics) > 1 && errors.Is(logs.Err, kerr.TopicAuthorizationFailed) {
			topicLogs = ListLogs(ctx, admin, topic)
			topicGaps = topicLogs.Gaps(ctx, client)
		}
		spans, err := topicLogs.Unsent(topic, positions.Fetched)
		// It is no error if the positions are forbidden or do not exist. All letters then count.
		noPositions := errors.Is(positions.Err, kerr.GroupAuthorizationFailed) || errors.Is(positions.Err, kerr.GroupIDNotFound)
		positionsFailed := positions.Err != nil && !noPositions
		if err == nil && positionsFailed {
			err = positions.Err
		}
		count := Counted{Err: err}
		for _, s := range spans {
			count.Letters += topicGaps[topic][s.Partition].Between(s.Next, s.End)
		}
		counts[group] = count
	}
	return counts
}

// Span has the offsets of one partition that were not resent: from Next up to, but not including, End.
type Span struct {
	Partition  int32
	Next, End  int64
	Positioned bool   // an earlier resend has committed a position in this partition
	Metadata   string // the metadata that was committed with that position
}

// Unsent returns the spans of a dead letter topic, sorted by partition. positions has the offsets of the [PositionGroup].
func (l Logs) Unsent(topic string, positions kadm.OffsetResponses) (spans []Span, err error) {
	if len(l.Ends[topic]) == 0 {
		cause := l.Err
		if cause == nil {
			cause = kerr.UnknownTopicOrPartition
		}
		return nil, fmt.Errorf("topic %s: %w", topic, cause)
	}
	for _, partition := range slices.Sorted(maps.Keys(l.Ends[topic])) {
		start, end, err := l.Bounds(topic, partition)
		position, found := positions.Lookup(topic, partition)
		if err == nil {
			err = position.Err
		}
		if err != nil {
			return nil, fmt.Errorf("topic %s: %w", topic, err)
		}
		// start and end come from separate requests, so start can be above end.
		s := Span{Partition: partition, Next: min(start, end), End: end}
		// Ignore a position beyond the end, which means that the topic was deleted and created again. −1 means no position.
		if found && position.At >= 0 && position.At <= end {
			s.Next = max(s.Next, position.At)
			s.Positioned = true
			s.Metadata = position.Metadata
		}
		spans = append(spans, s)
	}
	return spans, nil
}
