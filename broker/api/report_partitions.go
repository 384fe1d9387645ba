package api

import (
	"slices"

	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file has the reports on the partitions that this broker leads.

// relayReport has the pending records of a relay topic.
func relayReport(res *describedResource) any {
	if res.relay == nil {
		return nil
	}
	all, _ := res.overrides() // the topics' own settings; after an error, all is empty and no topic counts as a relay topic
	if !relayconfig.Enabled(all[res.ResourceName].Values) {
		return nil
	}
	return res.relay.Status(res.ctx, res.ResourceName)
}

// relayReportRights lets another broker (a client with CLUSTER_ACTION) get relayReport, if it asks for nothing else. The
// controller needs the report before it adds partitions to the topic, and its principal might have no right to that topic.
func relayReportRights(res *describedResource) (reportAccess, error) {
	if len(res.ConfigNames) != 1 {
		return useUsualCheck, nil
	}
	if res.sender.Allows(acl.DescribeConfigs, acl.Topic, res.ResourceName) {
		return useUsualCheck, nil // the client has the usual right, and needs no exception
	}
	if res.sender.AllowsCluster(acl.ClusterAction) {
		return grantOnlyReport, nil
	}
	return useUsualCheck, nil
}

// tierReport says which records of a topic are local, which are in tiered storage, and how far the uploads lag.
func tierReport(res *describedResource) any {
	if res.tiering == nil {
		return nil
	}
	return res.tiering.Status(res.ResourceName)
}

// gapsReport lists the gaps of a topic's partitions.
func gapsReport(res *describedResource) any { return partitionsReport(res, res.replicas.Gaps) }

// logStartReport describes the deleted records of a topic's partitions.
func logStartReport(res *describedResource) any { return partitionsReport(res, res.replicas.LogStart) }

// recordsEndReport says where the records of a topic's partitions end.
func recordsEndReport(res *describedResource) any {
	return partitionsReport(res, res.replicas.RecordsEnd)
}

// partitionsReport has a value for each partition of a topic. It leaves out a partition whose value is unknown.
func partitionsReport[T any](res *describedResource, valueOf func(protocol.TopicPartition) (T, error)) any {
	t, exists := res.view.Snapshot().Topic(res.ResourceName)
	if !exists || res.replicas == nil {
		return nil
	}
	all := map[int32]T{}
	for i := range t.Partitions {
		tp := protocol.TopicPartition{Topic: t.Name, Partition: t.Partitions[i].ID}
		if value, err := valueOf(tp); err == nil {
			all[tp.Partition] = value
		}
	}
	return all
}

// offsetsReportRights gives a report to other brokers, and to whoever may list the topic's offsets, if they ask for nothing else.
func offsetsReportRights(res *describedResource) (reportAccess, error) {
	if len(res.ConfigNames) != 1 {
		return useUsualCheck, nil
	}
	if res.sender.Allows(acl.Describe, acl.Topic, res.ResourceName) || res.sender.AllowsCluster(acl.ClusterAction) {
		return grantOnlyReport, nil
	}
	return useUsualCheck, nil
}

// shareReport has the unfinished records of a share group. It leaves out the topics that the client may not describe.
func shareReport(res *describedResource) any {
	if res.shares == nil {
		return nil
	}
	return slices.DeleteFunc(res.shares.Status(res.ResourceName), func(p sharestatus.Partition) bool {
		return !res.sender.Allows(acl.Describe, acl.Topic, p.Topic)
	})
}
