package single

import (
	"github.com/gracchus-mq/gracchus/compat-tests/bench/crowd"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
)

const (
	syncedOne  = "one partition"
	SyncedMany = "100 partitions"
	Unsynced   = "100 partitions without a sync"
)

// SyncedScenario measures how many batches a broker acknowledges if it must sync each one first. The same load without
// a sync shows the price of that.
func SyncedScenario(b *runner.Bench) error {
	b.InMemory = b.Scale.Diskless
	b.StartAll()
	n := b.Scale.Clients / 10
	loads := runner.Selected(b.Scale, []crowd.Load{
		{Name: syncedOne, Producers: n, Partitions: 1, Wide: 1},
		{Name: SyncedMany, Producers: n, Partitions: n, Wide: 1},
		{Name: Unsynced, Producers: n, Partitions: n, Wide: 1},
	})
	for i, l := range loads {
		b.Progress.At(i, len(loads), l.Name)
		topic := b.Topic()
		synced := l.Name != Unsynced
		for subject, c := range b.Running {
			configs := map[string]string{}
			if synced {
				configs["flush.messages"] = "1"
			} else if subject == results.Ours {
				configs["gracchus.durable"] = "false"
			}
			if err := setup.CreateTopicWith(c.Addr(), l.Partitions, topic, configs); err != nil {
				return err
			}
		}
		if err := crowd.MeasureCell(b, topic, l, synced); err != nil {
			return err
		}
	}
	return nil
}
