package admin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/protocol/configreport"
)

// RestoredTopics asks why topics wait after gracchus restore. It leaves out the topics about which the broker says
// nothing: it is one of Kafka, it does not respond, or the user may not read their settings.
func RestoredTopics(ctx context.Context, broker kmsg.Requestor, names ...string) map[string]diagnose.RestoredTopic {
	topics := map[string]diagnose.RestoredTopic{}
	for name, got := range configreport.Ask[diagnose.RestoredTopic](ctx, broker.Request, kmsg.ConfigResourceTypeTopic, diagnose.RestoreConfig, names...) {
		if got.Err == nil {
			topics[name] = got.Report
		}
	}
	return topics
}
