package queues

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/offsetreset"
	"github.com/gracchus-mq/gracchus/cluster/feature"
)

// The queue's start in a partition is the offset from which it delivers records.

// ErrNotQueue means that a group is no share group. Its text ends a sentence: "group g is a consumer group, and not a queue".
var ErrNotQueue = errors.New("not a queue")

// State returns a queue with its workers. It returns an error for a group of another type.
func State(ctx context.Context, client *kgo.Client, name string) (admin.Group, error) {
	g, err := admin.GroupState(ctx, client, name)
	if err == nil && !g.IsQueue() {
		return g, fmt.Errorf("group %s is a %s, and %w", name, g.Kind(), ErrNotQueue)
	}
	return g, err
}

// Find is like [State] for a queue that need not exist. It returns ErrUnsupported if the brokers have no share groups.
func Find(ctx context.Context, client *kgo.Client, name string) (g admin.Group, exists bool, err error) {
	g, err = State(ctx, client, name)
	if err == nil {
		return g, true, nil
	}
	if !errors.Is(err, kerr.GroupIDNotFound) {
		return g, false, err
	}
	// The queue does not exist. Find out whether it could. Working share groups need version 1 of the request and of the feature.
	versions, err := admin.Versions(ctx, client)
	if err != nil {
		return g, false, err
	}
	if !admin.Knows(versions, kmsg.ShareGroupHeartbeat, 1) || !admin.HasFeature(versions, feature.Share, 1) {
		return g, false, ErrUnsupported
	}
	return g, false, nil
}

// ErrUnsupported means that the brokers have no share groups.
var ErrUnsupported = errors.New("queues need share groups: Gracchus or Kafka 4.2 on every broker")

func named(name string) admin.Group { return admin.Group{Name: name, Type: admin.ShareGroup} }

// Topics returns the topics that a queue has read. It returns none if the queue does not exist yet, if the user may not see them,
// or if the brokers do not answer within the short time admin.WarningPatience.
func Topics(ctx context.Context, client *kgo.Client, name string) []string {
	ctx, cancel := context.WithTimeout(ctx, admin.WarningPatience)
	defer cancel()
	currentStarts, _ := offsetreset.Current(ctx, kadm.NewClient(client), named(name))
	return slices.Sorted(maps.Keys(currentStarts))
}

// PlanStart returns a start for each partition of topics in which the queue has no start yet. exists is the result of [Find].
func PlanStart(
	ctx context.Context, client *kgo.Client, name string, exists bool, topics []string, start offsetreset.Target,
) ([]offsetreset.Offset, error) {
	var currentStarts kadm.Offsets
	if exists {
		var err error
		currentStarts, err = offsetreset.Current(ctx, kadm.NewClient(client), named(name))
		if err != nil {
			return nil, err
		}
	}
	wanted := kadm.TopicsSet{}
	for _, topic := range topics {
		wanted.Add(topic)
	}
	plan, failures, err := offsetreset.Plan(ctx, client, currentStarts, wanted, start)
	errs := []error{err}
	for _, f := range failures {
		errs = append(errs, explain.For(f.Err, "", "topic %s", f.Topic))
	}
	hasStartAlready := func(entry offsetreset.Offset) bool {
		currentStart := entry.Offset
		return currentStart != nil
	}
	return slices.DeleteFunc(plan, hasStartAlready), errors.Join(errs...)
}

// SetStart stores the result of [PlanStart], and creates the queue if it does not exist. It fails with kerr.NonEmptyGroup if the
// queue has workers.
func SetStart(ctx context.Context, client *kgo.Client, name string, plan []offsetreset.Offset) error {
	return offsetreset.Set(ctx, kadm.NewClient(client), named(name), plan)
}

// AddTopics sets a queue's start in each partition of topics that has no start yet. It moves no offset that the queue has.
// The caller should store the queue's settings before this call, so that they already apply to the first record.
func AddTopics(ctx context.Context, client *kgo.Client, name string, topics []string, start offsetreset.Target) error {
	if len(topics) == 0 {
		return nil
	}
	_, exists, err := Find(ctx, client, name)
	if err != nil {
		return err
	}
	plan, err := PlanStart(ctx, client, name, exists, topics, start)
	if err != nil {
		return err
	}
	err = SetStart(ctx, client, name, plan)
	if errors.Is(err, kerr.NonEmptyGroup) {
		return nil // a worker has joined already, so the queue begins where its settings say
	}
	return err
}

// Validate checks that the brokers support queues, and would accept a change of this queue's settings.
func Validate(ctx context.Context, client *kgo.Client, name string, set []admin.Property, remove []string) error {
	if _, _, err := Find(ctx, client, name); err != nil {
		return err
	}
	settings, err := admin.OpenGroupSettings(ctx, client, name)
	if err != nil {
		return err
	}
	return settings.Validate(ctx, set, remove)
}
