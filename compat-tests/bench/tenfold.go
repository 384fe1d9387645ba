package main

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

const (
	largeClusterCell = "5,000 partitions"

	untilReady  = "s until it is ready"
	untilInSync = "s until it is in sync"
)

// scaling is something that tenfoldScenario measures at two sizes. Each size has its own cell.
type scaling struct {
	name string
	// measure returns the rounds of both sizes for some subjects.
	measure func(b *bench, subjects []string) ([2][]Round, error)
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

// tenfoldScenario compares Gracchus with itself at ten times the size. Kafka is left out.
func tenfoldScenario(b *bench) error {
	b.inMemory = b.scale.diskless
	subjects := slices.DeleteFunc(slices.Clone(b.brokers), func(s string) bool { return s == kafka })
	all := selected(b.scale, scalings())
	for i, g := range all {
		b.progress.at(i, len(all), g.name)
		rounds, err := g.measure(b, subjects)
		if err != nil {
			return fmt.Errorf("%s: %w", g.name, err)
		}
		for size, name := range g.cells() {
			b.add(Cell{Name: name, Rounds: rounds[size]})
		}
	}
	return nil
}

// moreProducers keeps the partitions and the rate of requests. It measures one subject after the other,
// because the connections of two may exceed the limit of open files.
func moreProducers(b *bench, subjects []string) (all [2][]Round, err error) {
	topic := b.topic()
	for _, subject := range subjects {
		if err := createTopics(b.start(subject).Addr, b.scale.clients, topic); err != nil {
			return all, err
		}
		defer b.running[subject].destroy()
	}
	for size, times := range tenfoldSizes {
		l := crowdLoad{producers: times * b.scale.clients, partitions: b.scale.clients, wide: 1, rate: 5000}
		l.name = fmt.Sprint(l.producers, " producers")
		for _, subject := range append(slices.Clone(subjects), theFloor) {
			rounds, err := crowdRounds(b, []string{subject}, topic, l, false)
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
func morePartitions(b *bench, subjects []string) (all [2][]Round, err error) {
	for size, times := range tenfoldSizes {
		for range b.scale.rounds {
			all[size] = append(all[size], Round{})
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
func largeCluster(b *bench, subject string, times int, rounds []Round) error {
	c, err := b.startClusterAt(harness.ZooKeeper(b), subject, 1)
	if err != nil {
		return err
	}
	defer c.destroy()
	topics := make([]string, b.scale.grownTopics*times)
	for i := range topics {
		b.progress.say(fmt.Sprintf("creating topic %d of %d: %s", i+1, len(topics), subject))
		topics[i] = b.topic()
		if err := createTopics(c.addr(), b.scale.clients/2, topics[i]); err != nil {
			return err
		}
	}
	for _, round := range rounds {
		if _, err := settleCluster(b, subject, topics); err != nil {
			return err
		}
		time.Sleep(b.scale.idle) // the followers begin to fetch
		if round[subject], err = restartController(b, subject, topics); err != nil {
			return err
		}
	}
	return nil
}

// restartController measures the cluster's memory, kills the controller, and starts it again.
func restartController(b *bench, subject string, topics []string) (Values, error) {
	c := b.running[subject]
	m, err := c.memory()
	if err != nil {
		return nil, err
	}
	values := Values{residentOfAll: float64(m.resident) / 1e6}
	controller, err := watchController(c[0].Options.ZooKeeper)
	if err != nil {
		return nil, err
	}
	defer controller.close()
	b.progress.say("fail-over: " + subject)
	killed := controller.id - 1
	c[killed].Kill()
	begin := time.Now()
	if err := controller.expire(); err != nil {
		return nil, err
	}
	if err := c.untilLedByOthers(failoverLimit, topics, controller.id); err != nil {
		return nil, err
	}
	values[leadersMoved] = time.Since(begin).Seconds()
	err = c.without(controller.id).untilAll(settleLimit, topics, func(_ string, p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) < len(c) })
	if err != nil {
		return nil, err
	}
	b.progress.say("start: " + subject)
	begin = time.Now()
	c[killed] = b.launch(subject, c[killed].Options)
	values[untilReady] = time.Since(begin).Seconds()
	err = c.untilAll(settleLimit, topics, func(_ string, p kmsg.MetadataResponseTopicPartition) bool {
		return p.Leader > 0 && len(p.ISR) == len(c)
	})
	values[untilInSync] = time.Since(begin).Seconds()
	return values, err
}

// moreTopics measures the idle brokers of both sizes at the same time. Each topic has one partition.
func moreTopics(b *bench, subjects []string) (all [2][]Round, err error) {
	var brokers []cluster
	for _, times := range tenfoldSizes {
		for _, subject := range subjects {
			b.progress.say(fmt.Sprintf("creating %d topics: %s", times*b.scale.clients, subject))
			// Retention checks all logs every five minutes. Its first check would count too much in a short turn.
			c := cluster{b.start(subject, "log.initial.task.delay.ms=0")}
			defer c.destroy()
			for topics := range slices.Chunk(groupNames("idle", times*b.scale.clients), 500) {
				if err := createTopics(c.addr(), 1, topics...); err != nil {
					return all, err
				}
			}
			brokers = append(brokers, c)
		}
	}
	b.progress.say("idle")
	time.Sleep(b.scale.idle) // the work of the creation ends
	values := make([]Values, len(brokers))
	err = together(len(brokers), func(i int) (err error) {
		values[i], err = idleFor(b.scale.longIdle, brokers[i].pids()...)
		return err
	})
	for size := range tenfoldSizes {
		all[size] = []Round{{}}
		for i, subject := range subjects {
			all[size][0][subject] = values[size*len(subjects)+i]
		}
	}
	return all, err
}
