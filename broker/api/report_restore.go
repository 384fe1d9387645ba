package api

import (
	"slices"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// A restore replaces ZooKeeper's data with a backup. Topics that may not match the backup then wait for the operator's decision.

// restoreReport has the problems in the whole cluster that wait for the operator's decision after a restore.
func restoreReport(res *describedResource) any {
	if res.restoreProblems == nil || res.ResourceName == "" {
		return nil
	}
	return res.restoreProblems()
}

// restoredTopicReport says why a topic waits after a restore, and which of its queues have no settings in the backup (LostQueues).
// It leaves out the queues that the client is not allowed to describe.
func restoredTopicReport(res *describedResource) any {
	if res.describeRestoredTopics == nil {
		return nil
	}
	t := res.readRestoredOnce()[res.ResourceName]
	isHidden := func(group string) bool { return !res.sender.Allows(acl.Describe, acl.Group, group) }
	t.LostQueues = slices.DeleteFunc(t.LostQueues, isHidden)
	return t
}

// readRestored describes all topics of a request at once, because that may need a read from ZooKeeper. readRestoredOnce wraps it
// in a sync.OnceValue.
func (d *describeRequest) readRestored() map[string]diagnose.RestoredTopic {
	names := d.existingTopics(func(configNames []string) bool { return slices.Contains(configNames, report.RestoreName) })
	return d.describeRestoredTopics(d.ctx, names)
}
