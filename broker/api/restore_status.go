package api

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/diagnose"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// restoreStatus returns why a topic waits after a restore as a read-only setting, if the request names it. It
// leaves out the groups that the client may not describe.
func (h *describeConfigs) restoreStatus(ctx context.Context, r *server.Request, q *kmsg.DescribeConfigsRequestResource) []config.Entry {
	if h.restoredTopic == nil || q.ResourceType != kmsg.ConfigResourceTypeTopic || !slices.Contains(q.ConfigNames, diagnose.RestoreConfig) {
		return nil
	}
	t := h.restoredTopic(ctx, q.ResourceName)
	t.LostQueues = slices.DeleteFunc(t.LostQueues, func(group string) bool { return !r.Allows(acl.Describe, acl.Group, group) })
	report, _ := json.Marshal(t) // it has only strings
	return []config.Entry{readOnlyEntry(diagnose.RestoreConfig, string(report), "")}
}
