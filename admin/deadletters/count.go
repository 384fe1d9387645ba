package deadletters

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Counted is the number of offsets in a dead letter topic that were not sent back, or an error.
type Counted struct {
	Letters int64
	Err     error
}

// Count counts the letters of share groups. topics has the dead letter topic of each group. If groups
// share a topic, the count includes the letters of the others. If the user may not describe the
// [PositionGroup], it includes those that were sent back.
func Count(ctx context.Context, admin *kadm.Client, topics map[string]string) map[string]Counted {
	if len(topics) == 0 {
		return nil
	}
	logs := listLogs(ctx, admin, slices.Compact(slices.Sorted(maps.Values(topics)))...)
	var groups []string
	for group := range topics {
		groups = append(groups, PositionGroup(group))
	}
	fetched := admin.FetchManyOffsets(ctx, groups...)
	counts := map[string]Counted{}
	for group, topic := range topics {
		positions := fetched[PositionGroup(group)]
		spans, err := logs.unsent(topic, positions.Fetched)
		if !errors.Is(positions.Err, kerr.GroupAuthorizationFailed) && !errors.Is(positions.Err, kerr.GroupIDNotFound) {
			err = cmp.Or(err, positions.Err)
		}
		count := Counted{Err: err}
		for _, s := range spans {
			count.Letters += s.end - s.next
		}
		counts[group] = count
	}
	return counts
}

// logs has the first and the next offsets of topics.
type logs struct {
	starts, ends kadm.ListedOffsets
	err          error
}

func listLogs(ctx context.Context, admin *kadm.Client, topics ...string) logs {
	starts, startErr := admin.ListStartOffsets(ctx, topics...)
	ends, endErr := admin.ListEndOffsets(ctx, topics...)
	return logs{starts, ends, cmp.Or(startErr, endErr)}
}

// span has the offsets of one partition that were not sent back.
type span struct {
	partition  int32
	next, end  int64
	positioned bool   // an earlier run has stored its position
	metadata   string // of that position
}

// unsent returns the spans of a topic, sorted by partition.
func (l logs) unsent(topic string, positions kadm.OffsetResponses) (spans []span, err error) {
	if len(l.ends[topic]) == 0 {
		return nil, fmt.Errorf("topic %s: %w", topic, cmp.Or[error](l.err, kerr.UnknownTopicOrPartition))
	}
	for _, partition := range slices.Sorted(maps.Keys(l.ends[topic])) {
		end := l.ends[topic][partition]
		start, found := l.starts.Lookup(topic, partition)
		if !found {
			start.Err = cmp.Or[error](l.err, kerr.LeaderNotAvailable)
		}
		position, found := positions.Lookup(topic, partition)
		if err := cmp.Or(end.Err, start.Err, position.Err); err != nil {
			return nil, fmt.Errorf("topic %s: %w", topic, err)
		}
		s := span{partition: partition, next: min(start.Offset, end.Offset), end: end.Offset}
		if found && position.At >= 0 && position.At <= end.Offset { // else the topic was created again
			s.next, s.positioned, s.metadata = max(s.next, position.At), true, position.Metadata
		}
		spans = append(spans, s)
	}
	return spans, nil
}
