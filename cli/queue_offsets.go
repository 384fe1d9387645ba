package cli

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/facts"
	"github.com/gracchus-mq/gracchus/admin/offsetreset"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/cluster/feature"
)

// checkQueues returns an error unless the brokers serve the share group, which need not exist.
func checkQueues(ctx context.Context, cl cluster, name string) (g facts.Group, exists bool, err error) {
	if g, err = queueState(ctx, cl, name); !errors.Is(err, kerr.GroupIDNotFound) {
		return g, err == nil, err
	}
	versions, err := facts.Versions(ctx, cl)
	if err == nil && (!facts.Knows(versions, kmsg.ShareGroupHeartbeat, 1) || !hasFeature(versions, feature.Share)) {
		err = errors.New("queues need share groups: a current release of Gracchus, or Kafka 4.2, on every broker")
	}
	return g, false, err
}

// startOffsets returns the offsets below which a share group is done. They are −1 before its first fetch.
func startOffsets(ctx context.Context, cl cluster, name string) (offsets kadm.Offsets, err error) {
	err = awaitCoordinator(ctx, func() error {
		described, err := cl.admin.DescribeShareGroupOffsets(ctx, name)
		offsets = kadm.Offsets{}
		described[name].Offsets.Each(func(o kadm.ShareOffset) {
			if errors.Is(o.Err, kerr.UnknownTopicOrPartition) || errors.Is(o.Err, kerr.UnknownTopicID) {
				return // the topic was deleted
			}
			offsets.AddOffset(o.Topic, o.Partition, o.StartOffset, -1)
			err = cmp.Or(err, o.Err)
		})
		return explained(cmp.Or(err, described[name].Err), "", "group %s", name)
	})
	return offsets, err
}

// setStartOffsets resets partitions of a share group. It creates a group that does not exist.
func setStartOffsets(ctx context.Context, cl cluster, name string, plan []offsetreset.Offset) error {
	offsets := offsetreset.Offsets(plan)
	alter := func() error {
		altered, err := cl.admin.AlterShareGroupOffsets(ctx, name, offsets)
		errs := []error{explained(err, "", "group %s", name)}
		altered.EachError(func(topic string, partition int32, err error) {
			errs = append(errs, explained(err, "", "partition %d of topic %s", partition, topic))
		})
		return errors.Join(errs...)
	}
	return awaitKnownPartitions(ctx, func() error { return awaitCoordinator(ctx, alter) })
}

// awaitKnownPartitions calls ask again for a few seconds while it fails for an unknown partition. Kafka's
// coordinators learn of a new partition a moment after its leader, and no request shows when.
func awaitKnownPartitions(ctx context.Context, ask func() error) error {
	for begun := time.Now(); ; {
		err := ask()
		if !errors.Is(err, kerr.UnknownTopicOrPartition) || time.Since(begun) >= creationWait || client.Pause(ctx, 100*time.Millisecond) != nil {
			return err
		}
	}
}

// planStart returns a start for each partition of the topics in which a share group has none.
func planStart(ctx context.Context, cl cluster, name string, exists bool, topics []string, start offsetreset.Target) (plan []offsetreset.Offset, err error) {
	var present kadm.Offsets
	if exists {
		if present, err = startOffsets(ctx, cl, name); err != nil {
			return nil, err
		}
	}
	wanted := kadm.TopicsSet{}
	for _, topic := range topics {
		wanted.Add(topic)
	}
	all, err := planReset(ctx, cl, name, present, wanted, start)
	for _, p := range all {
		if p.Offset == nil {
			plan = append(plan, p)
		}
	}
	return plan, err
}
