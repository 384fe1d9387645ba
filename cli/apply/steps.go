package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/declared"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/offsetreset"
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// step is a part of a plan. Either function may be nil.
type step struct{ validate, execute func(context.Context) error }

// steps puts a plan in an order that is safe to interrupt. New ACLs come first, so they protect a new topic from its
// first record. Old ACLs go last, so a client keeps a right that the file only grants in another way.
func (t target) steps(plan *declared.Plan) []step {
	addFirst, addLater := splitACLs(plan.AddACLs)
	removeLast, removeEarlier := splitACLs(plan.RemoveACLs)
	steps := slices.Concat(t.aclSteps(admin.CreateACLs, addFirst, addLater), t.creationSteps(plan.NewTopics))
	for _, c := range plan.Topics {
		if len(c.Settings) > 0 {
			steps = append(steps, t.lossGuard(admin.TopicResource(c.Name), c.Settings), t.topicStep(c))
		}
		if c.Partitions > c.PartitionsBefore {
			steps = append(steps, step{addPartitions(t.Admin.ValidateUpdatePartitions, c), addPartitions(t.Admin.UpdatePartitions, c)})
		}
	}
	for _, c := range plan.Queues {
		if !c.New {
			steps = append(steps, t.lossGuard(admin.GroupResource(c.Name), c.Settings))
		}
		steps = append(steps, t.queueStep(c))
	}
	for _, c := range plan.Quotas {
		set, remove := c.Settings.Split()
		steps = append(steps, step{
			func(ctx context.Context) error { return c.Entity.Validate(ctx, t, set, remove) },
			func(ctx context.Context) error { return c.Entity.Alter(ctx, t, set, remove) },
		})
	}
	return append(steps, t.aclSteps(admin.DeleteACLs, removeEarlier, removeLast)...)
}

// aclsPerRequest is how many ACLs brokers write to ZooKeeper within the time of one step.
const aclsPerRequest = 1000

// splitACLs cuts ACLs into requests, and separates the guards, which must exist while the others change. These are denials, which
// limit grants, and the ACLs of the cluster, which let the user change ACLs. Those of the cluster are the last request of the guards,
// and are never cut, because a part of them could lock the user out.
func splitACLs(all []admin.ACL) (guards, others [][]admin.ACL) {
	var ofCluster, denials, grants []admin.ACL
	for _, a := range all {
		switch f := a.Filter(); {
		case f.ResourceType == kmsg.ACLResourceTypeCluster:
			ofCluster = append(ofCluster, a)
		case f.PermissionType == kmsg.ACLPermissionTypeDeny:
			denials = append(denials, a)
		default:
			grants = append(grants, a)
		}
	}
	guards = slices.Collect(slices.Chunk(denials, aclsPerRequest))
	if len(ofCluster) > 0 {
		guards = append(guards, ofCluster)
	}
	return guards, slices.Collect(slices.Chunk(grants, aclsPerRequest))
}

func (t target) aclSteps(change func(context.Context, kmsg.Requestor, []admin.ACL) error, first, then [][]admin.ACL) (steps []step) {
	for _, batch := range slices.Concat(first, then) {
		steps = append(steps, step{t.checkMayChangeACLs, func(ctx context.Context) error { return change(ctx, t, batch) }})
	}
	return steps
}

// checkMayChangeACLs asks for the user's rights, because the requests for ACLs cannot only validate.
func (t target) checkMayChangeACLs(ctx context.Context) error {
	allowed, err := admin.ClusterOperations(ctx, t)
	if err == nil && !allowed.Has(acl.Alter) {
		return explain.For(kerr.ClusterAuthorizationFailed, "", "a change of ACLs needs Alter")
	}
	return err
}

// lossGuard stops a change that has become a loss since the plan was made.
func (t target) lossGuard(r admin.Resource, planned declared.Settings) step {
	set, remove := planned.Split()
	return step{execute: func(ctx context.Context) error {
		losses, err := r.DataLoss(ctx, t.Client.Client, set, remove)
		if err != nil {
			return err
		}
		for _, s := range planned {
			if s.Loss == "" && losses[s.Name] != "" {
				return fmt.Errorf("the plan for %s is outdated: the change of %s now %s", r, s.Name, losses[s.Name])
			}
		}
		return nil
	}}
}

func (t target) topicStep(c declared.TopicChange) step {
	topic := admin.TopicResource(c.Name)
	set, remove := c.Settings.Split()
	return step{
		validate: func(ctx context.Context) error {
			err := topic.Validate(ctx, t, set, remove)
			// The brokers look for the targets last, and have one error code for all causes.
			if c.NamesNewTopic && errors.Is(err, kerr.InvalidConfig) && strings.Contains(err.Error(), "does not exist") {
				return nil
			}
			return err
		},
		execute: func(ctx context.Context) error { return topic.Alter(ctx, t, set, remove) },
	}
}

func addPartitions(send func(context.Context, int, ...string) (kadm.CreatePartitionsResponses, error), c declared.TopicChange) func(context.Context) error {
	return func(ctx context.Context) error {
		results, err := send(ctx, c.Partitions, c.Name)
		return explain.For(cmp.Or(err, results[c.Name].Err), results[c.Name].ErrMessage, "topic %s", c.Name)
	}
}

func (t target) queueStep(c declared.QueueChange) step {
	set, remove := c.Settings.Split()
	start := offsetreset.Target{Earliest: c.Start.Earliest}
	if c.Start.ByDuration {
		start.At = new(time.Now().Add(-c.Start.Duration))
	}
	return step{
		func(ctx context.Context) error {
			err := queues.Validate(ctx, t.Client.Client, c.Name, set, remove)
			if errors.Is(err, kerr.InvalidConfig) || errors.Is(err, admin.ErrNoJobSettings) {
				return fmt.Errorf("%w (if the file lacks that setting, it is a default of queues: write another value, such as gracchus.prefetch: none)", err)
			}
			return err
		},
		func(ctx context.Context) error {
			settings, err := admin.OpenGroupSettings(ctx, t.Client.Client, c.Name)
			if err != nil {
				return err
			}
			if err := settings.AlterAndAwait(ctx, set, remove); err != nil {
				return err
			}
			return queues.AddTopics(ctx, t.Client.Client, c.Name, c.AddTopics, start)
		},
	}
}
