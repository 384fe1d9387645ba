package main

import (
	"errors"
	"fmt"
	"time"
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

// groupMembersScenario measures the cost of joining a group, and of heartbeats.
func groupMembersScenario(b *bench) error {
	topic := b.topic()
	for _, subject := range b.brokers {
		c := cluster{b.start(subject, fmt.Sprintf("group.initial.rebalance.delay.ms=%d", initialDelay.Milliseconds()))}
		if err := createTopics(c.addr(), b.scale.joining, topic); err != nil {
			return err
		}
		if err := untilCoordinated(c.addr(), groupNames("any", 1000), 0); err != nil {
			return err
		}
	}
	b.progress.at(0, 2, joining)
	turns := b.turns(func(c cluster) (Values, error) { return joinOnce(b, c, topic) })
	if err := heatJVM(b, kafka, func(c cluster) error { return joinMany(b, c, topic) }); err != nil {
		return err
	}
	if err := b.measureLoad(joining, cpuSeconds, b.scale.rounds, turns); err != nil {
		return err
	}
	b.progress.at(1, 2, heartbeating)
	return b.measureLoad(heartbeating, cpuPerMinute, b.scale.long, b.turns(func(c cluster) (Values, error) { return heartbeatsOnce(b, c, topic) }))
}

// joinMany lets many groups form at once. Each member then sends a heartbeat and leaves.
func joinMany(b *bench, c cluster, topic string) error {
	all, err := openConsumers(c.addr(), topic, groupNames(b.group(), 2*b.scale.heartbeating/heartbeatGroup), heartbeatGroup)
	if err != nil {
		return err
	}
	defer all.close()
	if err := all.join(); err != nil {
		return err
	}
	return errors.Join(together(len(all.members), func(i int) error { return all.members[i].heartbeat() }), all.leave())
}

func joinOnce(b *bench, c cluster, topic string) (Values, error) {
	all, err := openConsumers(c.addr(), topic, []string{b.group()}, b.scale.joining)
	if err != nil {
		return nil, err
	}
	defer all.close()
	begin := time.Now()
	cpu, err := c.spent(all.join)
	if err != nil {
		return nil, err
	}
	took := time.Since(begin)
	return Values{afterDelay: (took - 2*initialDelay).Seconds() * 1e3, cpuSeconds: cpu.Seconds()}, all.leave()
}

// heartbeatsOnce measures groups whose members send only heartbeats.
func heartbeatsOnce(b *bench, c cluster, topic string) (Values, error) {
	var groups []string
	for range max(1, b.scale.heartbeating/heartbeatGroup) {
		groups = append(groups, b.group())
	}
	all, err := openConsumers(c.addr(), topic, groups, heartbeatGroup)
	if err != nil {
		return nil, err
	}
	defer all.close()
	if err := all.join(); err != nil {
		return nil, err
	}
	stop := all.beat()
	values, err := idleFor(b.scale.idle, c.pids()...)
	if err := errors.Join(err, stop()); err != nil {
		return nil, err
	}
	return values, all.leave()
}

// beat sends one heartbeat for each member in every heartbeatInterval, evenly spread, until
// stop.
func (c *consumers) beat() (stop func() error) {
	begin, end := time.Now(), make(chan struct{})
	ended := make(chan error, 1)
	go func() {
		ended <- together(len(c.members), func(i int) error {
			due := begin.Add(heartbeatInterval * time.Duration(i) / time.Duration(len(c.members)))
			for ; ; due = due.Add(heartbeatInterval) {
				select {
				case <-time.After(time.Until(due)):
				case <-end:
					return nil
				}
				if err := c.members[i].heartbeat(); err != nil {
					return err
				}
			}
		})
	}()
	return func() error {
		close(end)
		return <-ended
	}
}
