package api

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// restoreStatus returns why a topic waits after a restore as a read-only setting, if the request names it. It
// leaves out the groups that the client may not describe.
func (h *describeConfigs) restoreStatus(r *server.Request, q *kmsg.DescribeConfigsRequestResource, restored func() map[string]diagnose.RestoredTopic) []config.Entry {
	if h.restoredTopics == nil || !asksForRestoreStatus(q) {
		return nil
	}
	t := restored()[q.ResourceName]
	t.LostQueues = slices.DeleteFunc(t.LostQueues, func(group string) bool { return !r.Allows(acl.Describe, acl.Group, group) })
	report, _ := json.Marshal(t) // it has only strings
	return []config.Entry{readOnlyEntry(diagnose.RestoreConfig, string(report), "")}
}

// restored describes all topics of a request at once, because that may need a read from ZooKeeper.
func (h *describeConfigs) restored(ctx context.Context, req *kmsg.DescribeConfigsRequest) map[string]diagnose.RestoredTopic {
	snapshot := h.view.Snapshot()
	var names []string
	for i := range req.Resources {
		q := &req.Resources[i]
		if _, exists := snapshot.Topic(q.ResourceName); exists && asksForRestoreStatus(q) {
			names = append(names, q.ResourceName)
		}
	}
	slices.Sort(names)
	return h.restoredTopics(ctx, slices.Compact(names))
}

func asksForRestoreStatus(q *kmsg.DescribeConfigsRequestResource) bool {
	return q.ResourceType == kmsg.ConfigResourceTypeTopic && slices.Contains(q.ConfigNames, diagnose.RestoreConfig)
}
