package main

const (
	flatOutProducers     = "1,000 producers without pauses"
	manyProducers        = "1,000 producers"
	manyConsumers        = "200 waiting consumers"
	sessionlessConsumers = "200 consumers without fetch sessions"
	wideRequests         = "50 partitions in each request"
)

// manyClientsLoads all use the same topic. n is the number of its partitions.
func manyClientsLoads(n int) []crowdLoad {
	return []crowdLoad{
		{name: flatOutProducers, producers: n, partitions: n, wide: 1},
		{name: manyProducers, producers: n, partitions: n, wide: 1, rate: 5000},
		{name: manyConsumers, producers: n, partitions: n, wide: 1, consumers: n / 5, rate: 3000},
		{name: sessionlessConsumers, producers: n, partitions: n, wide: 1, consumers: n / 5, sessionless: true, rate: 3000},
		{name: wideRequests, producers: n / 10, partitions: n, wide: n / 20, rate: 400},
	}
}

// manyClientsScenario measures small requests of many clients at fixed rates.
func manyClientsScenario(b *bench) error {
	b.inMemory = b.scale.diskless
	topic := b.topic()
	for _, c := range b.startAll() {
		if err := createTopics(c.addr(), b.scale.clients, topic); err != nil {
			return err
		}
	}
	loads := selected(b.scale, manyClientsLoads(b.scale.clients))
	for i, l := range loads {
		b.progress.at(i, len(loads), l.name)
		if err := crowdCell(b, topic, l, false); err != nil {
			return err
		}
	}
	return nil
}
