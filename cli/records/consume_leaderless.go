package records

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/cli/output"
)

// spansWithLeaderless is like spans, but lists only the offsets of the chosen partitions that have a leader. The reader finds where to
// begin in the other partitions when they get a leader. With --partition or --offset, a chosen partition without a leader is an error.
func (r spanFinder) spansWithLeaderless(ctx context.Context, warnings io.Writer) ([]records.Span, error) {
	topics, err := admin.ExistingTopics(ctx, r.Admin, r.topics)
	if err != nil {
		return nil, err
	}
	var beginning int64 = records.AtEnd
	if r.flags.fromBeginning {
		beginning = oldestOffset
	}
	choosesPartitions := len(r.flags.partitions) > 0
	led := partitionLister{client: r.Client, partitions: map[string][]int32{}} // the partitions with a leader
	var leaderless []records.Span
	for _, t := range topics.Sorted() {
		for _, p := range t.Partitions.Sorted() {
			switch {
			case choosesPartitions && !slices.Contains(r.flags.partitions, p.Partition):
				continue
			case p.Leader >= 0:
				led.partitions[t.Topic] = append(led.partitions[t.Topic], p.Partition)
			case choosesPartitions || r.flags.offset != "":
				return nil, records.NoLeader(t.Topic, p.Partition)
			default:
				output.Warn(warnings, "still trying: "+records.NoLeader(t.Topic, p.Partition).Error())
				leaderless = append(leaderless, records.Span{Topic: t.Topic, Partition: p.Partition, Next: beginning, End: records.Follow})
			}
		}
	}
	spans, err := r.spans(ctx, led)
	if err != nil {
		return nil, err
	}
	return append(spans, leaderless...), nil
}

// partitionLister is an offsetLister for fixed partitions. Its methods ignore their topics.
type partitionLister struct {
	client     kmsg.Requestor
	partitions map[string][]int32
}

func (l partitionLister) ListStartOffsets(ctx context.Context, _ ...string) (kadm.ListedOffsets, error) {
	return l.list(ctx, admin.Earliest, admin.ReadUncommitted)
}

func (l partitionLister) ListEndOffsets(ctx context.Context, _ ...string) (kadm.ListedOffsets, error) {
	return l.list(ctx, admin.Latest, admin.ReadUncommitted)
}

func (l partitionLister) ListCommittedOffsets(ctx context.Context, _ ...string) (kadm.ListedOffsets, error) {
	return l.list(ctx, admin.Latest, admin.ReadCommitted)
}

func (l partitionLister) list(ctx context.Context, timestamp int64, isolation int8) (kadm.ListedOffsets, error) {
	if len(l.partitions) == 0 {
		return nil, nil
	}
	offsets, err := admin.ListOffsets(ctx, l.client, l.partitions, timestamp, isolation)
	if failed, ok := errors.AsType[*admin.PartitionError](err); ok {
		return nil, explain.For(failed.Err, "", "partition %d of topic %s", failed.Partition, failed.Topic)
	}
	if err != nil {
		return nil, err
	}
	listed := kadm.ListedOffsets{}
	for topic, partitions := range offsets {
		listed[topic] = map[int32]kadm.ListedOffset{}
		for partition, offset := range partitions {
			listed[topic][partition] = kadm.ListedOffset{Topic: topic, Partition: partition, Offset: offset}
		}
	}
	return listed, nil
}
