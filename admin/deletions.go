package admin

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// A deleted topic leaves the metadata at once, but its name stays taken until all its brokers have deleted their replicas. Only the
// controller knows these deletions. The functions of this file return ErrNoReports if the controller runs Kafka.

// Deletions asks the controller which topics are being deleted.
func Deletions(ctx context.Context, client *kgo.Client, controller int32) ([]replicastatus.Deletion, error) {
	return askForDeletions(ctx, client, controller, replicastatus.DeletionsName)
}

// ReleaseFromDeletions asks the controller to go on without a broker that is down, or has deleted its replicas. It returns the
// deletions that remain.
func ReleaseFromDeletions(ctx context.Context, client *kgo.Client, controller, broker int32) ([]replicastatus.Deletion, error) {
	return askForDeletions(ctx, client, controller, fmt.Sprint(replicastatus.ReleasePrefix, broker))
}

func askForDeletions(ctx context.Context, client *kgo.Client, controller int32, reportName string) ([]replicastatus.Deletion, error) {
	if controller < 0 {
		return nil, kerr.NotController
	}
	id := strconv.Itoa(int(controller))
	send := client.Broker(int(controller)).Request
	got := report.Ask[replicastatus.Deletions](ctx, send, kmsg.ConfigResourceTypeBroker, reportName, id)[id]
	switch {
	case got.Err != nil:
		return nil, explainReportError(got.Err)
	case got.Report.Denied:
		return nil, kerr.ClusterAuthorizationFailed
	case got.Report.Error != "":
		return nil, errors.New(got.Report.Error)
	}
	return got.Report.Topics, nil
}
