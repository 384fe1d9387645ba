package single

import (
	"github.com/gracchus-mq/gracchus/compat-tests/bench/crowd"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
)

const (
	FlatOutProducers     = "1,000 producers without pauses"
	ManyProducers        = "1,000 producers"
	manyConsumers        = "200 waiting consumers"
	SessionlessConsumers = "200 consumers without fetch sessions"
	WideRequests         = "50 partitions in each request"
)

// manyClientsLoads all use the same topic. n is the number of its partitions.
func manyClientsLoads(n int) []crowd.Load {
	return []crowd.Load{
		{Name: FlatOutProducers, Producers: n, Partitions: n, Wide: 1},
		{Name: ManyProducers, Producers: n, Partitions: n, Wide: 1, Rate: 5000},
		{Name: manyConsumers, Producers: n, Partitions: n, Wide: 1, Consumers: n / 5, Rate: 3000},
		{Name: SessionlessConsumers, Producers: n, Partitions: n, Wide: 1, Consumers: n / 5, Sessionless: true, Rate: 3000},
		{Name: WideRequests, Producers: n / 10, Partitions: n, Wide: n / 20, Rate: 400},
	}
}

// ManyClientsScenario measures small requests of many clients at fixed rates.
func ManyClientsScenario(b *runner.Bench) error {
	b.InMemory = b.Scale.Diskless
	topic := b.Topic()
	for _, c := range b.StartAll() {
		if err := setup.CreateTopics(c.Addr(), b.Scale.Clients, topic); err != nil {
			return err
		}
	}
	loads := runner.Selected(b.Scale, manyClientsLoads(b.Scale.Clients))
	for i, l := range loads {
		b.Progress.At(i, len(loads), l.Name)
		if err := crowd.MeasureCell(b, topic, l, false); err != nil {
			return err
		}
	}
	return nil
}
