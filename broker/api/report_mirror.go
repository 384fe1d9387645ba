package api

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/protocol/mirrorstatus"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// Mirrors reports on mirrors: *mirror.Manager.
type Mirrors interface {
	Context() context.Context
	TopicStatus(topic string) []mirrorstatus.Partition
	Status(ctx context.Context) mirrorstatus.Broker
	Refresh(ctx context.Context, mirror string) mirrorstatus.Round
	Restore(ctx context.Context, mirror string) mirrorstatus.Round
	Probe(ctx context.Context, mirror string) mirrorstatus.Probe
	Forks(ctx context.Context, mirror string) []mirrorstatus.Fork
	Candidates(ctx context.Context, mirror string) mirrorstatus.Candidates
	PreviewACLs(ctx context.Context, mirror string) mirrorstatus.ACLPreview
	Leftovers(ctx context.Context) mirrorstatus.Leftovers
}

// maxMirrorReports is how many reports may wait for ZooKeeper or a source at a time.
const maxMirrorReports = 16

// mirrorAdminError returns an error unless the sender may control mirrors. A mirror uses the brokers' secrets, creates
// topics and commits offsets.
func mirrorAdminError(r *server.Request) error {
	if !r.AuthorizeCluster(acl.Alter) || !r.AuthorizeCluster(acl.AlterConfigs) {
		return apierror.New(kerr.ClusterAuthorizationFailed, "Cluster authorization failed: mirrors need ALTER and ALTER_CONFIGS on the cluster.")
	}
	return nil
}

// changesMirror reports whether a change concerns a mirror, or the state of its topic. AlterConfigs can change neither.
func (c *resourceChange) changesMirror() bool {
	return !c.replaces && slices.ContainsFunc(c.ops, func(o topics.ConfigOp) bool { return mirrorconfig.IsClusterSetting(o.Name) })
}

// mirrorTopicRights lets brokers and clients get this report alone without a read from ZooKeeper.
func mirrorTopicRights(q *describedResource) (applies bool, err error) {
	return len(q.ConfigNames) == 1 && (q.r.Allows(acl.DescribeConfigs, acl.Topic, q.ResourceName) || q.r.FilterCluster(acl.ClusterAction)), nil
}

func mirrorTopicReport(q *describedResource) any {
	if q.mirrors == nil {
		return nil
	}
	return q.mirrors.TopicStatus(q.ResourceName)
}

func leftoversRights(q *describedResource) (applies bool, err error) {
	return true, clusterError(q.r, acl.ClusterAction)
}

func leftoversReport(q *describedResource) (value any) {
	if q.mirrors != nil && len(q.req.Resources) == 1 {
		q.r.Yield(func() { value = q.mirrors.Leftovers(q.ctx) })
	}
	return value
}

func mirrorAdminRights(q *describedResource) (applies bool, err error) {
	return true, cmp.Or(mirrorAdminError(q.r), q.checkBrokerID(q.ResourceName))
}

// mirrorBrokerReport returns the status, or a report on one mirror. The request may ask for nothing else, so it cannot multiply
// the work. Before version 4, a value cannot be longer than 32 KiB.
func mirrorBrokerReport(q *describedResource) (value any) {
	if q.mirrors == nil || !q.req.IsFlexible() || len(q.req.Resources) != 1 || len(q.ConfigNames) != 1 {
		return nil
	}
	ctx, cancel := context.WithCancel(q.ctx)
	defer cancel()
	defer context.AfterFunc(q.mirrors.Context(), cancel)()
	q.r.Yield(func() {
		if async.Acquire(q.ctx, q.mirrorSlots) != nil {
			return
		}
		defer func() { <-q.mirrorSlots }()
		if mirror, ok := strings.CutPrefix(q.ConfigNames[0], mirrorstatus.ProbePrefix); ok {
			value = q.mirrors.Probe(ctx, mirror)
		} else if mirror, ok := strings.CutPrefix(q.ConfigNames[0], mirrorstatus.RefreshPrefix); ok {
			value = q.mirrors.Refresh(ctx, mirror)
		} else if mirror, ok := strings.CutPrefix(q.ConfigNames[0], mirrorstatus.RestorePrefix); ok {
			value = q.mirrors.Restore(ctx, mirror)
		} else if mirror, ok := strings.CutPrefix(q.ConfigNames[0], mirrorstatus.ForksPrefix); ok {
			value = q.mirrors.Forks(ctx, mirror)
		} else if mirror, ok := strings.CutPrefix(q.ConfigNames[0], mirrorstatus.CandidatesPrefix); ok {
			value = q.mirrors.Candidates(ctx, mirror)
		} else if mirror, ok := strings.CutPrefix(q.ConfigNames[0], mirrorstatus.ACLsPrefix); ok {
			value = q.mirrors.PreviewACLs(ctx, mirror)
		} else {
			value = q.mirrors.Status(ctx)
		}
	})
	if status, ok := value.(mirrorstatus.Broker); ok && !q.r.FilterCluster(acl.Alter) { // a switch must not overlook a topic
		status.Hide(func(topic string) bool { return !q.r.Allows(acl.Describe, acl.Topic, topic) },
			func(group string) bool { return !q.r.Allows(acl.Describe, acl.Group, group) })
	}
	return value
}
