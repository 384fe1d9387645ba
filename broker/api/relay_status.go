package api

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol/relaystatus"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// asksAsBroker reports whether a broker asks only for the report on a relay topic. The controller does before it adds
// partitions, and its user need not have any right to the topic.
func asksAsBroker(r *server.Request, q *kmsg.DescribeConfigsRequestResource) bool {
	return q.ResourceType == kmsg.ConfigResourceTypeTopic && slices.Equal(q.ConfigNames, []string{relaystatus.ConfigName}) &&
		!r.Allows(acl.DescribeConfigs, acl.Topic, q.ResourceName) && r.FilterCluster(acl.ClusterAction)
}

// relayStatus returns the report on a relay topic as a read-only setting, if the request names it. A
// list of all settings never has it, so tools that copy settings do not see it.
func (h *describeConfigs) relayStatus(ctx context.Context, q *kmsg.DescribeConfigsRequestResource, overrides func() (map[string]zkmeta.ConfigEntry, error)) []config.Entry {
	if h.relay == nil || q.ResourceType != kmsg.ConfigResourceTypeTopic || !slices.Contains(q.ConfigNames, relaystatus.ConfigName) {
		return nil
	}
	if all, _ := overrides(); !relayconfig.Enabled(all[q.ResourceName].Values) { // entries has reported an error
		return nil
	}
	report, _ := json.Marshal(h.relay.Status(ctx, q.ResourceName)) // it has only strings and integers
	return []config.Entry{readOnlyEntry(relaystatus.ConfigName, string(report), "The pending records of the partitions that this broker leads, as JSON.")}
}
