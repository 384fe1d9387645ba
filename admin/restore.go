package admin

import (
	"context"
	"errors"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/protocol/report"
)

// "gracchus restore" restores a cluster from a backup, and may leave decisions to the operator. Brokers report these open
// decisions. This file only reads the reports.

// RestoreProblems asks the broker with this id for the open decisions in the whole cluster. known is false if there is no report.
// err is then nil if the broker does not have this report, because it is Apache Kafka.
func RestoreProblems(ctx context.Context, broker kmsg.Requestor, id int32) (problems []diagnose.Problem, known bool, err error) {
	name := strconv.Itoa(int(id))
	reports := report.Ask[[]diagnose.Problem](ctx, broker.Request, kmsg.ConfigResourceTypeBroker, report.RestoreName, name)
	got := reports[name]
	if errors.Is(got.Err, report.ErrMissing) {
		return nil, false, nil
	}
	return got.Report, got.Err == nil, got.Err
}

// RestoredTopics asks for the open decisions about each of the named topics. It leaves out the topics without a
// report. That happens if the broker is Apache Kafka, if it does not respond, or if the user may not read the topic's
// settings.
func RestoredTopics(ctx context.Context, broker kmsg.Requestor, names ...string) map[string]diagnose.RestoredTopic {
	topics := map[string]diagnose.RestoredTopic{}
	reports := report.Ask[diagnose.RestoredTopic](ctx, broker.Request, kmsg.ConfigResourceTypeTopic, report.RestoreName, names...)
	for name, got := range reports {
		if got.Err == nil {
			topics[name] = got.Report
		}
	}
	return topics
}
