package groups

import (
	"errors"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/classic"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/parallel"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
)

const (
	joining      = "members join a group at once"
	heartbeating = "members send heartbeats"
)

const afterDelay = "ms after the delay"

// initialDelay is how long a new group waits for more members
// (group.initial.rebalance.delay.ms). The group waits once more if any have joined meanwhile.
const initialDelay = 500 * time.Millisecond

// heartbeatGroup is the number of members in each group of the heartbeat measurement.
const heartbeatGroup = 10

// MembersScenario measures the cost of joining a group, and of heartbeats.
func MembersScenario(b *runner.Bench) error {
	topic := b.Topic()
	for _, subject := range b.Brokers {
		c := runner.Cluster{b.Start(subject, fmt.Sprintf("group.initial.rebalance.delay.ms=%d", initialDelay.Milliseconds()))}
		if err := setup.CreateTopics(c.Addr(), b.Scale.Joining, topic); err != nil {
			return err
		}
		if err := setup.UntilCoordinated(c.Addr(), setup.Numbered("any", 1000), 0); err != nil {
			return err
		}
	}
	b.Progress.At(0, 2, joining)
	turns := b.Turns(func(c runner.Cluster) (results.Values, error) { return joinOnce(b, c, topic) })
	if err := runner.HeatJVM(b, results.Kafka, func(c runner.Cluster) error { return joinMany(b, c, topic) }); err != nil {
		return err
	}
	if err := b.MeasureLoad(joining, results.CPUSeconds, b.Scale.Rounds, turns); err != nil {
		return err
	}
	b.Progress.At(1, 2, heartbeating)
	return b.MeasureLoad(heartbeating, results.CPUPerMinute, b.Scale.LongRounds, b.Turns(func(c runner.Cluster) (results.Values, error) {
		return heartbeatsOnce(b, c, topic)
	}))
}

// joinMany lets many groups form at once. Each member then sends a heartbeat and leaves.
func joinMany(b *runner.Bench, c runner.Cluster, topic string) error {
	all, err := classic.OpenConsumers(c.Addr(), topic, setup.Numbered(b.Group(), 2*b.Scale.Heartbeating/heartbeatGroup), heartbeatGroup)
	if err != nil {
		return err
	}
	defer all.Close()
	if err := all.Join(); err != nil {
		return err
	}
	return errors.Join(parallel.Run(len(all.Members), func(i int) error { return all.Members[i].Heartbeat() }), all.Leave())
}

func joinOnce(b *runner.Bench, c runner.Cluster, topic string) (results.Values, error) {
	all, err := classic.OpenConsumers(c.Addr(), topic, []string{b.Group()}, b.Scale.Joining)
	if err != nil {
		return nil, err
	}
	defer all.Close()
	begin := time.Now()
	cpu, err := c.Spent(all.Join)
	if err != nil {
		return nil, err
	}
	took := time.Since(begin)
	return results.Values{afterDelay: (took - 2*initialDelay).Seconds() * 1e3, results.CPUSeconds: cpu.Seconds()}, all.Leave()
}

// heartbeatsOnce measures groups whose members send only heartbeats.
func heartbeatsOnce(b *runner.Bench, c runner.Cluster, topic string) (results.Values, error) {
	var groups []string
	for range max(1, b.Scale.Heartbeating/heartbeatGroup) {
		groups = append(groups, b.Group())
	}
	all, err := classic.OpenConsumers(c.Addr(), topic, groups, heartbeatGroup)
	if err != nil {
		return nil, err
	}
	defer all.Close()
	if err := all.Join(); err != nil {
		return nil, err
	}
	stop := all.Beat()
	values, err := process.IdleFor(b.Scale.Idle, c.Pids()...)
	if err := errors.Join(err, stop()); err != nil {
		return nil, err
	}
	return values, all.Leave()
}
