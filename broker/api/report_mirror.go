package api

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file has the reports about mirrors.

// Mirrors produces the reports. *mirror.Manager implements it.
type Mirrors interface {
	Context() context.Context
	TopicStatus(topic string) []mirrorstatus.Partition
	Status(ctx context.Context) mirrorstatus.Broker
	Refresh(ctx context.Context, mirror string) mirrorstatus.Round          // a command: compare both clusters now
	Restore(ctx context.Context, mirror string) mirrorstatus.Round          // a command: reset the groups' offsets after a trial fail-over
	Probe(ctx context.Context, mirror string) mirrorstatus.Probe            // whether this broker reaches the source
	Forks(ctx context.Context, mirror string) []mirrorstatus.Fork           // the offsets from which logs differ from the source's
	Candidates(ctx context.Context, mirror string) mirrorstatus.Candidates  // the existing topics that can begin to follow the mirror
	PreviewACLs(ctx context.Context, mirror string) mirrorstatus.ACLPreview // what copying the source's ACLs would change
	Leftovers(ctx context.Context) mirrorstatus.Leftovers                   // a command: see leftoversReport
}

// maxMirrorReports is how many reports may wait for ZooKeeper or a source at a time.
const maxMirrorReports = 16

// authorizeMirrorAdmin returns an error unless the sender may control mirrors. That needs strong rights, because a mirror uses
// the brokers' secrets, creates topics and commits offsets.
func authorizeMirrorAdmin(r *server.Request) error {
	if !r.AuthorizeCluster(acl.Alter) || !r.AuthorizeCluster(acl.AlterConfigs) {
		return apierror.New(kerr.ClusterAuthorizationFailed,
			"Cluster authorization failed: mirrors need ALTER and ALTER_CONFIGS on the cluster.")
	}
	return nil
}

// changesMirror reports whether a change touches a setting that controls the mirrors. Only IncrementalAlterConfigs can change these
// settings. The result is therefore false for an AlterConfigs request (c.replaces is set).
func (c *resourceChange) changesMirror() bool {
	return !c.replaces && slices.ContainsFunc(c.ops, func(o topics.ConfigOp) bool { return mirrorconfig.IsClusterSetting(o.Name) })
}

// mirrorTopicRights authorizes mirrorTopicReport. It grants the report if the request names no other setting, and comes from an
// authorized client or a broker. The response then has only the report, so the topic's settings need not be read from ZooKeeper.
func mirrorTopicRights(res *describedResource) (reportAccess, error) {
	if len(res.ConfigNames) != 1 {
		return useUsualCheck, nil
	}
	if res.sender.Allows(acl.DescribeConfigs, acl.Topic, res.ResourceName) {
		return grantOnlyReport, nil
	}
	if res.sender.AllowsCluster(acl.ClusterAction) {
		return grantOnlyReport, nil
	}
	return useUsualCheck, nil
}

// mirrorTopicReport says how far the partitions that this broker leads have copied their source.
func mirrorTopicReport(res *describedResource) any {
	if res.mirrors == nil {
		return nil
	}
	return res.mirrors.TopicStatus(res.ResourceName)
}

// leftoversRights allows only brokers to ask for leftoversReport.
func leftoversRights(res *describedResource) (reportAccess, error) {
	return grantOnlyReport, clusterError(res.sender, acl.ClusterAction)
}

// leftoversReport is a command that a mirror sends before it creates a topic. If a mirrored topic is deleted and created again, it
// gets the same topic id as before. So share groups must have no state left under that id. The command makes this broker's share
// coordinator begin to delete the states of deleted topics. The report lists the topics that still have states there.
// The command runs only if the request has no other resource.
func leftoversReport(res *describedResource) (value any) {
	isOnlyResource := len(res.req.Resources) == 1
	if res.mirrors != nil && isOnlyResource {
		res.sender.Yield(func() { value = res.mirrors.Leftovers(res.ctx) })
	}
	return value
}

// mirrorAdminRights authorizes the reports on one mirror. The sender must be allowed to control mirrors, and the request must be for
// this broker.
func mirrorAdminRights(res *describedResource) (reportAccess, error) {
	if err := authorizeMirrorAdmin(res.sender); err != nil {
		return useUsualCheck, err
	}
	return grantOnlyReport, res.checkBrokerID(res.ResourceName)
}

// mirrorBrokerReport returns the status of all mirrors, or a report on one mirror, depending on the requested name. The table in
// reports.go says which names need mirrorAdminRights. The status needs only DESCRIBE_CONFIGS.
func mirrorBrokerReport(res *describedResource) (value any) {
	if res.mirrors == nil {
		return nil
	}
	if !res.mayGetLargeReport() {
		return nil
	}
	ctx, cancel := context.WithCancel(res.ctx)
	defer cancel()
	stop := context.AfterFunc(res.mirrors.Context(), cancel) // the work also ends when the mirrors stop
	defer stop()
	res.sender.Yield(func() {
		if err := res.mirrorSlots.Acquire(res.ctx); err != nil {
			return
		}
		defer res.mirrorSlots.Release()
		value = mirrorReportByName(ctx, res.mirrors, res.ConfigNames[0])
	})
	if mirror, restores := strings.CutPrefix(res.ConfigNames[0], mirrorstatus.RestorePrefix); restores && value != nil {
		res.recordRestore(mirror, value.(mirrorstatus.Round))
	}
	if status, isStatus := value.(mirrorstatus.Broker); isStatus {
		return res.visibleMirrorStatus(status)
	}
	return value
}

// visibleMirrorStatus removes the topics and groups that the sender is not allowed to describe. A sender with ALTER on the cluster
// sees them all: such an operator switches the applications over to this cluster, and must not overlook any.
func (res *describedResource) visibleMirrorStatus(status mirrorstatus.Broker) mirrorstatus.Broker {
	if res.sender.AllowsCluster(acl.Alter) {
		return status
	}
	isHiddenTopic := func(topic string) bool { return !res.sender.Allows(acl.Describe, acl.Topic, topic) }
	isHiddenGroup := func(group string) bool { return !res.sender.Allows(acl.Describe, acl.Group, group) }
	status.Hide(isHiddenTopic, isHiddenGroup) // changes the data to which status refers
	return status
}

// mirrorReportByName returns the report that the name of a setting asks for. Such a name is a prefix followed by the
// name of a mirror. Any other name gets the status of all mirrors.
func mirrorReportByName(ctx context.Context, mirrors Mirrors, name string) any {
	if mirror, ok := strings.CutPrefix(name, mirrorstatus.ProbePrefix); ok {
		return mirrors.Probe(ctx, mirror)
	}
	if mirror, ok := strings.CutPrefix(name, mirrorstatus.RefreshPrefix); ok {
		return mirrors.Refresh(ctx, mirror)
	}
	if mirror, ok := strings.CutPrefix(name, mirrorstatus.RestorePrefix); ok {
		return mirrors.Restore(ctx, mirror)
	}
	if mirror, ok := strings.CutPrefix(name, mirrorstatus.ForksPrefix); ok {
		return mirrors.Forks(ctx, mirror)
	}
	if mirror, ok := strings.CutPrefix(name, mirrorstatus.CandidatesPrefix); ok {
		return mirrors.Candidates(ctx, mirror)
	}
	if mirror, ok := strings.CutPrefix(name, mirrorstatus.ACLsPrefix); ok {
		return mirrors.PreviewACLs(ctx, mirror)
	}
	return mirrors.Status(ctx)
}
