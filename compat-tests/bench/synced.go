package main

const (
	syncedOne  = "one partition"
	syncedMany = "100 partitions"
	unsynced   = "100 partitions without a sync"
)

// syncedScenario measures how many batches a broker acknowledges if it must sync each one first. The same load without
// flush.messages=1 shows the price of that.
func syncedScenario(b *bench) error {
	b.inMemory = b.scale.diskless
	b.startAll()
	n := b.scale.clients / 10
	loads := selected(b.scale, []crowdLoad{
		{name: syncedOne, producers: n, partitions: 1, wide: 1},
		{name: syncedMany, producers: n, partitions: n, wide: 1},
		{name: unsynced, producers: n, partitions: n, wide: 1},
	})
	for i, l := range loads {
		b.progress.at(i, len(loads), l.name)
		topic := b.topic()
		synced := l.name != unsynced
		configs := map[string]string{}
		if synced {
			configs["flush.messages"] = "1"
		}
		for _, c := range b.running {
			if err := createTopicWith(c.addr(), l.partitions, topic, configs); err != nil {
				return err
			}
		}
		if err := crowdCell(b, topic, l, synced); err != nil {
			return err
		}
	}
	return nil
}
