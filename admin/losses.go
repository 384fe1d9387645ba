package admin

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// ErrLossesChanged means that the reports about lost records have changed since the operator listed them.
var ErrLossesChanged = errors.New("nothing was acknowledged, because the reports are not those with this id")

// LossReports asks for the reports about lost records. Brokers keep such a report until the operator acknowledges it. Each broker of
// Gracchus knows them all. The methods return ErrNoReports if all brokers run Kafka.
type LossReports struct {
	Client   *kgo.Client
	Brokers  []int32       // are asked in this order, until one responds
	Patience time.Duration // for each broker
}

// Ask sends one query.
func (r LossReports) Ask(ctx context.Context, q replicastatus.LossQuery) (diagnose.LossList, error) {
	failure := ErrNoReports
	for _, id := range r.Brokers {
		list, err := r.askBroker(ctx, id, q)
		switch {
		case err == nil && list.Denied:
			return list, kerr.ClusterAuthorizationFailed
		case err == nil && list.Changed:
			return list, ErrLossesChanged
		case err == nil:
			return list, nil
		case !errors.Is(err, ErrNoReports):
			failure = fmt.Errorf("broker %d: %w", id, err)
		}
	}
	return diagnose.LossList{}, failure
}

func (r LossReports) askBroker(ctx context.Context, broker int32, q replicastatus.LossQuery) (diagnose.LossList, error) {
	ctx, cancel := context.WithTimeout(ctx, r.Patience)
	defer cancel()
	id := strconv.Itoa(int(broker))
	send := r.Client.Broker(int(broker)).Request
	got := report.Ask[diagnose.LossList](ctx, send, kmsg.ConfigResourceTypeBroker, q.ConfigName(), id)[id]
	if got.Err == nil && got.Report.Error != "" {
		return got.Report, errors.New(got.Report.Error)
	}
	return got.Report, explainReportError(got.Err)
}

// List returns all reports that q selects. A long list takes several requests, and begins again if it changes between them.
func (r LossReports) List(ctx context.Context, q replicastatus.LossQuery) (all diagnose.LossList, err error) {
	q.Limit = replicastatus.MaxLosses
	for {
		q.Skip = len(all.Losses)
		part, err := r.Ask(ctx, q)
		if err != nil {
			return diagnose.LossList{}, err
		}
		if q.Skip > 0 && part.ID != all.ID {
			all = diagnose.LossList{}
			continue
		}
		all = diagnose.LossList{ID: part.ID, Total: part.Total, Losses: append(all.Losses, part.Losses...)}
		if len(all.Losses) >= all.Total || len(part.Losses) == 0 {
			return all, nil
		}
	}
}
