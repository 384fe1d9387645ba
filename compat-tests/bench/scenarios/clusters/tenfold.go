package clusters

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/crowd"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/parallel"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/zkwatch"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const (
	largeClusterCell = "5,000 partitions"

	untilInSync = "s until it is in sync"
)

// scaling is something that TenfoldScenario measures at two sizes. Each size has its own cell.
type scaling struct {
	name string
	// measure returns the rounds of both sizes for some subjects.
	measure func(b *runner.Bench, subjects []string) ([2][]results.Round, error)
}

func (g scaling) String() string { return g.name }

func (g scaling) cells() [2]string { return [2]string{g.name, g.name + ", ten times as many"} }

// tenfoldSizes are the factors of both sizes.
var tenfoldSizes = [2]int{1, 10}

func scalings() []scaling {
	return []scaling{
		{"1,000 producers", moreProducers}, {largeClusterCell, morePartitions}, {"1,000 idle topics", moreTopics},
	}
}

// TenfoldScenario compares Gracchus with itself at ten times the size. Kafka is left out.
func TenfoldScenario(b *runner.Bench) error {
	b.InMemory = b.Scale.Diskless
	subjects := slices.DeleteFunc(slices.Clone(b.Brokers), func(s string) bool { return s == results.Kafka })
	all := runner.Selected(b.Scale, scalings())
	for i, g := range all {
		b.Progress.At(i, len(all), g.name)
		rounds, err := g.measure(b, subjects)
		if err != nil {
			return fmt.Errorf("%s: %w", g.name, err)
		}
		for size, name := range g.cells() {
			b.Add(results.Cell{Name: name, Rounds: rounds[size]})
		}
	}
	return nil
}

// moreProducers keeps the partitions and the rate of requests. It measures one subject after the other,
// because the connections of two may exceed the limit of open files.
func moreProducers(b *runner.Bench, subjects []string) (all [2][]results.Round, err error) {
	topic := b.Topic()
	for _, subject := range subjects {
		if err := setup.CreateTopics(b.Start(subject).Addr, b.Scale.Clients, topic); err != nil {
			return all, err
		}
		defer b.Running[subject].Destroy()
	}
	for size, times := range tenfoldSizes {
		l := crowd.Load{Producers: times * b.Scale.Clients, Partitions: b.Scale.Clients, Wide: 1, Rate: 5000}
		l.Name = fmt.Sprint(l.Producers, " producers")
		for _, subject := range append(slices.Clone(subjects), results.Floor) {
			rounds, err := crowd.Rounds(b, []string{subject}, topic, l, false)
			if err != nil {
				return all, err
			}
			if all[size] == nil {
				all[size] = rounds
			}
			for i, round := range rounds {
				maps.Copy(all[size][i], round)
			}
		}
	}
	return all, nil
}

// morePartitions measures one cluster after the other, because two large ones would compete.
func morePartitions(b *runner.Bench, subjects []string) (all [2][]results.Round, err error) {
	for size, times := range tenfoldSizes {
		for range b.Scale.Rounds {
			all[size] = append(all[size], results.Round{})
		}
		for _, subject := range subjects {
			if err := largeCluster(b, subject, times, all[size]); err != nil {
				return all, fmt.Errorf("%s: %w", subject, err)
			}
		}
	}
	return all, nil
}

// largeCluster creates partitions with three replicas, and fills in the subject's values of each round.
func largeCluster(b *runner.Bench, subject string, times int, rounds []results.Round) error {
	c, err := b.StartClusterAt(harness.ZooKeeper(b), subject, 1)
	if err != nil {
		return err
	}
	defer c.Destroy()
	topics := make([]string, b.Scale.GrownTopics*times)
	for i := range topics {
		b.Progress.Say(fmt.Sprintf("creating topic %d of %d: %s", i+1, len(topics), subject))
		topics[i] = b.Topic()
		if err := setup.CreateTopics(c.Addr(), b.Scale.Clients/2, topics[i]); err != nil {
			return err
		}
	}
	for _, round := range rounds {
		if _, err := runner.SettleCluster(b, subject, topics); err != nil {
			return err
		}
		time.Sleep(b.Scale.Idle) // the followers begin to fetch
		if round[subject], err = restartController(b, subject, topics); err != nil {
			return err
		}
	}
	return nil
}

// restartController measures the cluster's memory, kills the controller, and starts it again.
func restartController(b *runner.Bench, subject string, topics []string) (results.Values, error) {
	c := b.Running[subject]
	m, err := c.Memory()
	if err != nil {
		return nil, err
	}
	values := results.Values{results.ResidentOfAll: float64(m.Resident) / 1e6}
	controller, err := zkwatch.WatchController(c[0].Options.ZooKeeper)
	if err != nil {
		return nil, err
	}
	defer controller.Close()
	b.Progress.Say("fail-over: " + subject)
	killed := controller.ID - 1
	c[killed].Kill()
	begin := time.Now()
	if err := controller.Expire(); err != nil {
		return nil, err
	}
	if err := c.UntilLedByOthers(timeout.Failover, topics, controller.ID); err != nil {
		return nil, err
	}
	values[results.LeadersMoved] = time.Since(begin).Seconds()
	err = c.Without(controller.ID).UntilAll(timeout.Settle, topics, func(_ string, p kmsg.MetadataResponseTopicPartition) bool {
		return len(p.ISR) < len(c)
	})
	if err != nil {
		return nil, err
	}
	b.Progress.Say("start: " + subject)
	begin = time.Now()
	c[killed] = b.Launch(subject, c[killed].Options)
	values[results.UntilReady] = time.Since(begin).Seconds()
	err = c.UntilAll(timeout.Settle, topics, func(_ string, p kmsg.MetadataResponseTopicPartition) bool {
		return p.Leader > 0 && len(p.ISR) == len(c)
	})
	values[untilInSync] = time.Since(begin).Seconds()
	return values, err
}

// moreTopics measures the idle brokers of both sizes at the same time. Each topic has one partition.
func moreTopics(b *runner.Bench, subjects []string) (all [2][]results.Round, err error) {
	var brokers []runner.Cluster
	for _, times := range tenfoldSizes {
		for _, subject := range subjects {
			b.Progress.Say(fmt.Sprintf("creating %d topics: %s", times*b.Scale.Clients, subject))
			// Retention checks all logs every five minutes. Its first check would count too much in a short turn.
			c := runner.Cluster{b.Start(subject, "log.initial.task.delay.ms=0")}
			defer c.Destroy()
			for topics := range slices.Chunk(setup.Numbered("idle", times*b.Scale.Clients), 500) {
				if err := setup.CreateTopics(c.Addr(), 1, topics...); err != nil {
					return all, err
				}
			}
			brokers = append(brokers, c)
		}
	}
	b.Progress.Say("idle")
	time.Sleep(b.Scale.Idle) // the work of the creation ends
	values := make([]results.Values, len(brokers))
	err = parallel.Run(len(brokers), func(i int) (err error) {
		values[i], err = process.IdleFor(b.Scale.LongIdle, brokers[i].Pids()...)
		return err
	})
	for size := range tenfoldSizes {
		all[size] = []results.Round{{}}
		for i, subject := range subjects {
			all[size][0][subject] = values[size*len(subjects)+i]
		}
	}
	return all, err
}
