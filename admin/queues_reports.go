package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// readReports asks the leaders how many records are ready for delivery, unacknowledged, and waiting for a retry. Kafka's protocol
// has no request for that, so a leader returns its report as the value of a special group setting, sharestatus.ConfigName.
func (r *queueReader) readReports(ctx context.Context) {
	const what = "the states of the records"
	led := map[int32][]string{} // for each leader: the queues that have partitions there
	for name, q := range r.queues {
		for i := range q.Partitions {
			leader := q.Partitions[i].Leader
			if leader < 0 {
				r.addUnknown(q, what, kerr.LeaderNotAvailable)
				continue
			}
			names := led[leader]
			alreadyListed := len(names) > 0 && names[len(names)-1] == name // the current queue can only be the last entry
			if !alreadyListed {
				led[leader] = append(names, name)
			}
		}
	}
	to := func(leader int32) report.Send { return r.client.Broker(int(leader)).Request }
	reports := report.AskBrokers[[]sharestatus.Partition](ctx, to, kmsg.ConfigResourceTypeGroupConfig, sharestatus.ConfigName, led)
	for leader, results := range reports {
		for name, got := range results {
			if got.Err == nil {
				addReports(r.queues[name], leader, got.Report)
				continue
			}
			switch {
			case errors.Is(got.Err, report.ErrNotDescribed):
				got.Err = errUndescribed
			case errors.Is(got.Err, report.ErrMissing):
				got.Err = errNoReport
			}
			r.addUnknown(r.queues[name], what, fmt.Errorf("broker %d: %w", leader, got.Err))
		}
	}
}

var errNoReport = errors.New("only Gracchus reports them")

// addReports gives the partitions of one leader their reports. The leader reports nothing about a partition whose delivery state
// it has not loaded. No member holds a record of such a partition, so its whole lag counts as ready.
func addReports(q *diagnose.Queue, leader int32, reports []sharestatus.Partition) {
	byPartition := map[topicPartition]*sharestatus.Partition{}
	for i := range reports {
		byPartition[topicPartition{reports[i].Topic, reports[i].Partition}] = &reports[i]
	}
	for i := range q.Partitions {
		p := &q.Partitions[i]
		if p.Leader != leader {
			continue
		}
		if report := byPartition[topicPartition{p.Topic, p.Partition}]; report != nil {
			p.Report = report
			p.StartOffset = report.StartOffset
			p.Lag = report.Lag()
		} else if p.Lag >= 0 { // a negative lag is unknown
			p.Report = &sharestatus.Partition{Ready: p.Lag}
		}
	}
}
