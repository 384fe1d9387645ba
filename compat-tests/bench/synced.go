package main

// The cells of syncedScenario.
const (
	syncedOne  = "one partition"
	syncedMany = "100 partitions"
)

// syncedScenario measures how many batches a broker acknowledges if it must sync each one first.
func syncedScenario(b *bench) error {
	b.inMemory = b.scale.diskless
	b.startAll()
	n := b.scale.clients / 10
	loads := selected(b.scale, []crowdLoad{
		{name: syncedOne, producers: n, partitions: 1, wide: 1},
		{name: syncedMany, producers: n, partitions: n, wide: 1},
	})
	for i, l := range loads {
		b.progress.at(i, len(loads), l.name)
		topic := b.topic()
		for _, c := range b.running {
			if err := createTopicWith(c.addr(), l.partitions, topic, map[string]string{"flush.messages": "1"}); err != nil {
				return err
			}
		}
		if err := crowdCell(b, topic, l, true); err != nil {
			return err
		}
	}
	return nil
}
