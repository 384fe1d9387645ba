package admin

import (
	"context"
	"errors"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/protocol/configreport"
)

// Restore asks a broker what waits for the operator after gracchus restore, in the whole cluster. known is
// false if the broker is one of Kafka or of an earlier release.
func Restore(ctx context.Context, broker kmsg.Requestor, id int32) (problems []diagnose.Problem, known bool, err error) {
	name := strconv.Itoa(int(id))
	got := configreport.Ask[[]diagnose.Problem](ctx, broker.Request, kmsg.ConfigResourceTypeBroker, diagnose.RestoreConfig, name)[name]
	if errors.Is(got.Err, configreport.ErrMissing) {
		return nil, false, nil
	}
	return got.Report, got.Err == nil, got.Err
}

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
