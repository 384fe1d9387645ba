package offsetreset

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// Current returns a group's current offsets: the committed offsets of a consumer group, or the start offsets of a share group.
// It retries while the group has no coordinator.
func Current(ctx context.Context, client *kadm.Client, g admin.Group) (offsets kadm.Offsets, err error) {
	err = admin.AwaitCoordinator(ctx, func() error {
		offsets, err = admin.GroupOffsets(ctx, client, g)
		return err
	})
	return offsets, explain.For(err, "", "group %s", g.Name)
}

// Set gives a group the offsets in plan. It creates a group that does not exist. A consumer group gets an ordinary commit. A
// share group needs AlterShareGroupOffsets, which Set repeats while the coordinator is not ready for it.
func Set(ctx context.Context, client *kadm.Client, g admin.Group, plan []Offset) error {
	set := func() error {
		failed, err := admin.SetGroupOffsets(ctx, client, g, Offsets(plan))
		errs := []error{explain.For(err, "", "group %s", g.Name)}
		for _, f := range failed {
			errs = append(errs, explain.For(f.Err, "", "partition %d of topic %s", f.Partition, f.Topic))
		}
		return errors.Join(errs...)
	}
	if !g.IsQueue() {
		return set()
	}
	return awaitKnownPartitions(ctx, func() error { return admin.AwaitCoordinator(ctx, set) })
}

// awaitKnownPartitions calls ask again for a few seconds while it fails for an unknown partition. Kafka's
// coordinators learn of a new partition a moment after its leader, and no request shows when.
func awaitKnownPartitions(ctx context.Context, ask func() error) error {
	begun := time.Now()
	for {
		err := ask()
		if !errors.Is(err, kerr.UnknownTopicOrPartition) || time.Since(begun) >= admin.CreationWait {
			return err
		}
		if ctxErr := async.Sleep(ctx, 100*time.Millisecond); ctxErr != nil {
			return err // it says more than ctxErr
		}
	}
}
