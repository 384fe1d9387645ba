package facts

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

// RestoredTopics asks why topics wait after gracchus restore. It leaves out the topics about which the broker says
// nothing: it is one of Kafka, it does not respond, or the user may not read their settings.
func RestoredTopics(ctx context.Context, broker kmsg.Requestor, names ...string) map[string]diagnose.RestoredTopic {
	resources, _ := describeResources(ctx, broker, kmsg.ConfigResourceTypeTopic, names, []string{diagnose.RestoreConfig})
	topics := map[string]diagnose.RestoredTopic{}
	for name, r := range resources {
		for _, c := range r.Configs {
			var t diagnose.RestoredTopic
			if c.Name == diagnose.RestoreConfig && json.Unmarshal([]byte(text(c.Value)), &t) == nil {
				topics[name] = t
			}
		}
	}
	return topics
}
