package group

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/offsetreset"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cluster/feature"
)

// checkQueues returns an error unless the brokers serve the share group, which need not exist.
func checkQueues(ctx context.Context, cl connect.Cluster, name string) (g admin.Group, exists bool, err error) {
	if g, err = queueState(ctx, cl, name); !errors.Is(err, kerr.GroupIDNotFound) {
		return g, err == nil, err
	}
	versions, err := admin.Versions(ctx, cl)
	if err == nil && (!admin.Knows(versions, kmsg.ShareGroupHeartbeat, 1) || !hasFeature(versions, feature.Share)) {
		err = errors.New("queues need share groups: a current release of Gracchus, or Kafka 4.2, on every broker")
	}
	return g, false, err
}

// startOffsets returns the offsets below which a share group is done. They are −1 before its first fetch.
func startOffsets(ctx context.Context, cl connect.Cluster, name string) (offsets kadm.Offsets, err error) {
	err = connect.AwaitCoordinator(ctx, func() error {
		described, err := cl.Admin.DescribeShareGroupOffsets(ctx, name)
		offsets = kadm.Offsets{}
		described[name].Offsets.Each(func(o kadm.ShareOffset) {
			if errors.Is(o.Err, kerr.UnknownTopicOrPartition) || errors.Is(o.Err, kerr.UnknownTopicID) {
				return // the topic was deleted
			}
			offsets.AddOffset(o.Topic, o.Partition, o.StartOffset, -1)
			err = cmp.Or(err, o.Err)
		})
		return explain.For(cmp.Or(err, described[name].Err), "", "group %s", name)
	})
	return offsets, err
}

// setStartOffsets resets partitions of a share group. It creates a group that does not exist.
func setStartOffsets(ctx context.Context, cl connect.Cluster, name string, plan []offsetreset.Offset) error {
	offsets := offsetreset.Offsets(plan)
	alter := func() error {
		altered, err := cl.Admin.AlterShareGroupOffsets(ctx, name, offsets)
		errs := []error{explain.For(err, "", "group %s", name)}
		altered.EachError(func(topic string, partition int32, err error) {
			errs = append(errs, explain.For(err, "", "partition %d of topic %s", partition, topic))
		})
		return errors.Join(errs...)
	}
	return awaitKnownPartitions(ctx, func() error { return connect.AwaitCoordinator(ctx, alter) })
}

// awaitKnownPartitions calls ask again for a few seconds while it fails for an unknown partition. Kafka's
// coordinators learn of a new partition a moment after its leader, and no request shows when.
func awaitKnownPartitions(ctx context.Context, ask func() error) error {
	for begun := time.Now(); ; {
		err := ask()
		if !errors.Is(err, kerr.UnknownTopicOrPartition) || time.Since(begun) >= connect.CreationWait || client.Pause(ctx, 100*time.Millisecond) != nil {
			return err
		}
	}
}

// planStart returns a start for each partition of the topics in which a share group has none.
func planStart(ctx context.Context, cl connect.Cluster, name string, exists bool, topics []string, start offsetreset.Target) (plan []offsetreset.Offset, err error) {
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

// CheckConsumerProtocol returns an error unless the brokers serve a group with the protocol of KIP-848. Package
// kgo would use the classic protocol instead, and not say so.
func CheckConsumerProtocol(ctx context.Context, cl connect.Cluster, name string) error {
	g, err := groupState(ctx, cl, name)
	if err == nil && g.Type == admin.ConsumerGroup {
		return nil
	}
	versions, err := admin.Versions(ctx, cl)
	if err != nil {
		return err
	}
	if !admin.Knows(versions, kmsg.ConsumerGroupHeartbeat, 1) || !hasFeature(versions, feature.Group) {
		return errors.New("--group-protocol consumer needs a current release of Gracchus, or Kafka 4, on every broker; leave it out to use the classic protocol")
	}
	return nil
}

// hasFeature reports whether a feature is on in the whole cluster.
func hasFeature(versions *kmsg.ApiVersionsResponse, name string) bool {
	return slices.ContainsFunc(versions.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
		return f.Name == name && f.MaxVersionLevel > 0
	})
}
