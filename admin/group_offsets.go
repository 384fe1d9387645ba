package admin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/admin/explain"
)

// GroupOffsets returns the committed offsets of a consumer group, or the start offsets of a share group. A start offset is −1
// before the first fetch. Deleted topics of a share group are left out.
func GroupOffsets(ctx context.Context, client *kadm.Client, g Group) (kadm.Offsets, error) {
	if !g.IsQueue() {
		committed, err := client.FetchOffsets(ctx, g.Name)
		if err == nil {
			err = committed.Error()
		}
		return committed.Offsets(), err
	}
	// The result has the offsets that were read, together with the first error: that of the request, of a partition, or of the group.
	described, err := client.DescribeShareGroupOffsets(ctx, g.Name)
	offsets := kadm.Offsets{}
	described[g.Name].Offsets.Each(func(o kadm.ShareOffset) {
		if !isDeleted(o.Err) {
			const noLeaderEpoch = -1
			offsets.AddOffset(o.Topic, o.Partition, o.StartOffset, noLeaderEpoch)
			if err == nil {
				err = o.Err
			}
		}
	})
	if err == nil {
		err = described[g.Name].Err
	}
	return offsets, err
}

// SetGroupOffsets replaces offsets of a group that has no members. It creates a group that does not exist. It
// returns the partitions that have failed, and the error of the whole group.
func SetGroupOffsets(ctx context.Context, client *kadm.Client, g Group, offsets kadm.Offsets) (failed []PartitionError, err error) {
	fail := func(topic string, partition int32, err error) {
		failed = append(failed, PartitionError{Topic: topic, Partition: partition, Err: err})
	}
	if g.IsQueue() {
		altered, err := client.AlterShareGroupOffsets(ctx, g.Name, offsets)
		altered.EachError(fail)
		return failed, err
	}
	committed, err := client.CommitOffsets(ctx, g.Name, offsets)
	committed.EachError(func(o kadm.OffsetResponse) { fail(o.Topic, o.Partition, o.Err) })
	return failed, err
}

// DeleteGroupOffsets deletes offsets of a group, and returns the error of each partition. Offsets of a share group can be deleted
// only for whole topics, so each partition then gets the error of its topic.
func DeleteGroupOffsets(ctx context.Context, client *kadm.Client, g Group, partitions kadm.TopicsSet) (kadm.DeleteOffsetsResponses, error) {
	if !g.IsQueue() {
		return client.DeleteOffsets(ctx, g.Name, partitions)
	}
	byTopic, err := client.DeleteShareGroupOffsets(ctx, g.Name, partitions.Topics()...)
	results := kadm.DeleteOffsetsResponses{}
	for topic, numbers := range partitions {
		results[topic] = map[int32]error{}
		for n := range numbers {
			results[topic][n] = byTopic[topic]
		}
	}
	return results, err
}

// DeleteGroup deletes a group or a queue with its offsets. Its settings stay, and so do the internal topics of a streams group.
func DeleteGroup(ctx context.Context, client *kadm.Client, name string) error {
	deleted, err := client.DeleteGroups(ctx, name)
	if err == nil {
		err = deleted[name].Err
	}
	return explain.For(err, deleted[name].ErrMessage, "group %s", name)
}
