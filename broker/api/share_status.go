package api

import (
	"encoding/json"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol/sharestatus"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// shareStatus returns the report on a share group as a read-only setting, if the request names it. It
// leaves out the topics that the client may not describe.
func (h *describeConfigs) shareStatus(r *server.Request, q *kmsg.DescribeConfigsRequestResource) []config.Entry {
	if h.shares == nil || !slices.Contains(q.ConfigNames, sharestatus.ConfigName) {
		return nil
	}
	partitions := slices.DeleteFunc(h.shares.Status(q.ResourceName), func(p sharestatus.Partition) bool {
		return !r.Allows(acl.Describe, acl.Topic, p.Topic)
	})
	report, _ := json.Marshal(partitions) // it has only strings and integers
	return []config.Entry{readOnlyEntry(sharestatus.ConfigName, string(report), "The unfinished records of the partitions that this broker leads, as JSON.")}
}
