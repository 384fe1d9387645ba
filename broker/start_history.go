package broker

import (
	"context"

	"github.com/gracchus-mq/gracchus/broker/console/history"
	"github.com/gracchus-mq/gracchus/lag"
	"github.com/gracchus-mq/gracchus/protocol/sharestatus"
)

// startHistory remembers how much this broker does, for the consoles of all brokers.
func (p *parts) startHistory(context.Context) error {
	if p.web == nil {
		return nil
	}
	groups := func(ctx context.Context, yield func(string, int64)) { sumLags(ctx, p.lags, yield) }
	queues := func(ctx context.Context) map[string]*sharestatus.Partition {
		ctx, cancel := context.WithTimeout(ctx, history.Interval/4)
		defer cancel()
		return p.queues.Totals(ctx)
	}
	p.history = history.New(history.Source{Topics: p.replicas.Activity, Groups: groups, Queues: queues, Latency: p.server.Latency().Read})
	p.history.Start()
	p.reporter.History.Store(p.history)
	return nil
}

// sumLags calls yield with the lag of each group in all partitions together, −1 if no leader has responded.
func sumLags(ctx context.Context, reporter *lag.Reporter, yield func(group string, lag int64)) {
	ctx, cancel := context.WithTimeout(ctx, history.Interval/2)
	defer cancel()
	lags := reporter.Report(ctx)
	for i := 0; i < len(lags); {
		group, sum := lags[i].Group, int64(lag.Unknown)
		for ; i < len(lags) && lags[i].Group == group; i++ {
			if lags[i].Lag != lag.Unknown {
				sum = max(sum, 0) + lags[i].Lag
			}
		}
		yield(group, sum)
	}
}
