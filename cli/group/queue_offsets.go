package group

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/offsetreset"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// checkQueues returns an error unless the brokers serve the share group, which need not exist.
func checkQueues(ctx context.Context, cl connect.Cluster, name string) (g admin.Group, exists bool, err error) {
	if g, err = queueState(ctx, cl, name); !errors.Is(err, kerr.GroupIDNotFound) {
		return g, err == nil, err
	}
	versions, err := admin.Versions(ctx, cl)
	if err == nil && (!admin.Knows(versions, kmsg.ShareGroupHeartbeat, 1) || !admin.HasFeature(versions, feature.Share, 1)) {
		err = errors.New("queues need share groups: a current release of Gracchus, or Kafka 4.2, on every broker")
	}
	return g, false, err
}

// queueNamed returns a share group that need not exist.
func queueNamed(name string) admin.Group { return admin.Group{Name: name, Type: admin.ShareGroup} }

// groupOffsets returns the committed offsets of a consumer group, or the start offsets of a queue.
func groupOffsets(ctx context.Context, cl connect.Cluster, g admin.Group) (offsets kadm.Offsets, err error) {
	err = connect.AwaitCoordinator(ctx, func() error {
		offsets, err = admin.GroupOffsets(ctx, cl.Admin, g)
		return err
	})
	return offsets, explain.For(err, "", "group %s", g.Name)
}

// setOffsets resets partitions of a group. It creates a group that does not exist.
func setOffsets(ctx context.Context, cl connect.Cluster, g admin.Group, plan []offsetreset.Offset) error {
	set := func() error {
		failed, err := admin.SetGroupOffsets(ctx, cl.Admin, g, offsetreset.Offsets(plan))
		errs := []error{explain.For(err, "", "group %s", g.Name)}
		for _, f := range failed {
			errs = append(errs, explain.For(f.Err, "", "partition %d of topic %s", f.Partition, f.Topic))
		}
		return errors.Join(errs...)
	}
	if !g.IsQueue() {
		return set()
	}
	return awaitKnownPartitions(ctx, func() error { return connect.AwaitCoordinator(ctx, set) })
}

// awaitKnownPartitions calls ask again for a few seconds while it fails for an unknown partition. Kafka's
// coordinators learn of a new partition a moment after its leader, and no request shows when.
func awaitKnownPartitions(ctx context.Context, ask func() error) error {
	for begun := time.Now(); ; {
		err := ask()
		if !errors.Is(err, kerr.UnknownTopicOrPartition) || time.Since(begun) >= connect.CreationWait || async.Sleep(ctx, 100*time.Millisecond) != nil {
			return err
		}
	}
}

// planStart returns a start for each partition of the topics in which a share group has none.
func planStart(ctx context.Context, cl connect.Cluster, name string, exists bool, topics []string, start offsetreset.Target) (plan []offsetreset.Offset, err error) {
	var present kadm.Offsets
	if exists {
		if present, err = groupOffsets(ctx, cl, queueNamed(name)); err != nil {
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
	if !admin.Knows(versions, kmsg.ConsumerGroupHeartbeat, 1) || !admin.HasFeature(versions, feature.Group, 1) {
		return errors.New("--group-protocol consumer needs a current release of Gracchus, or Kafka 4, on every broker; leave it out to use the classic protocol")
	}
	return nil
}
