package broker

import (
	"context"

	"github.com/gracchus-mq/gracchus/console/history"
	"github.com/gracchus-mq/gracchus/lag"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// startHistory starts to record this broker's traffic, lags and latency over time. The consoles of all brokers show that
// history.
func (p *parts) startHistory(context.Context) error {
	if p.web == nil { // a broker without an HTTP port keeps no history
		return nil
	}
	sums := lag.NewSums(p.lags)
	// The history takes a sample at each Interval, and calls groups and then queues for it. Both ask other brokers. Their timeouts
	// add up to less than the interval, so that a slow broker does not delay the next sample.
	groups := func(ctx context.Context) (changedLags map[string]int64, goneGroups []string) {
		ctx, cancel := context.WithTimeout(ctx, history.Interval/2)
		defer cancel()
		return sums.Update(ctx)
	}
	queues := func(ctx context.Context) map[string]*sharestatus.Partition {
		ctx, cancel := context.WithTimeout(ctx, history.Interval/4)
		defer cancel()
		return p.queues.Totals(ctx) // for each share group, the counts of all its partitions added up
	}
	p.history = history.New(history.Source{
		Topics:  p.replicas.Activity,
		Groups:  groups,
		Queues:  queues,
		Latency: p.server.Latency().Read,
	})
	p.history.Start()
	p.reporter.History.Store(p.history)
	return nil
}
