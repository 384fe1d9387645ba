package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

const (
	formingCell = "100 members form a group"
	oneMoreCell = "one more member joins 1,000"
)

const (
	untilStable   = "until stable ms"
	cpuMS         = "cpu ms"
	cpuAddedMS    = "cpu ms beyond heartbeats"
	joinTook      = "join ms"
	longestCommit = "longest commit ms"
)

const (
	partitionsPerMember = 10
	// formingHeartbeat is a tenth of the default, so that a turn is short.
	formingHeartbeat = 500 * time.Millisecond
	// assignmentInterval is the default time between two runs of the assignor.
	assignmentInterval = time.Second
)

// assignmentProperties are equal for all brokers. The long session lets a group rest while another broker is measured.
var assignmentProperties = []string{
	fmt.Sprint("group.consumer.heartbeat.interval.ms=", formingHeartbeat.Milliseconds()),
	fmt.Sprint("group.consumer.min.heartbeat.interval.ms=", formingHeartbeat.Milliseconds()),
	"group.consumer.session.timeout.ms=600000", "group.consumer.max.session.timeout.ms=600000",
}

// assignmentScenario measures rebalances of the consumer group protocol of Kafka 4, with the assignor uniform.
func assignmentScenario(b *bench) error {
	few := manyPartitions{topics: []string{b.topic(), b.topic()}, each: b.scale.joining * partitionsPerMember / 2}
	for _, subject := range b.modern() {
		b.progress.say("starting " + subject)
		c := cluster{b.start(subject, assignmentProperties...)}
		if err := errors.Join(c.createAll(few), untilCoordinated(c.addr(), groupNames("any", 1000), 0)); err != nil {
			return err
		}
	}
	b.progress.at(0, 3, "many groups form")
	err := heatJVM(b, kafka4, func(c cluster) error {
		groups := groupNames(b.group(), 20)
		return together(len(groups), func(i int) error {
			_, err := formOnce(c, newConsumerGroup(c.addr(), groups[i], few), b.scale.joining)
			return err
		})
	})
	if err != nil {
		return err
	}
	if b.wants(formingCell) {
		b.progress.at(1, 3, formingCell)
		var turns []turn
		for _, subject := range b.modern() {
			c := b.running[subject]
			turns = append(turns, turn{subject, func() (Values, error) {
				return formOnce(c, newConsumerGroup(c.addr(), b.group(), few), b.scale.joining)
			}})
		}
		if err := b.measureLoad(formingCell, cpuMS, b.scale.rounds, turns); err != nil {
			return err
		}
	}
	if !b.wants(oneMoreCell) {
		return nil
	}
	b.progress.at(2, 3, oneMoreCell)
	return measureOneMore(b, few)
}

func (c cluster) createAll(p manyPartitions) error {
	for _, topic := range p.topics { // Kafka's controller cannot create all at once
		if err := createTopics(c.addr(), p.each, topic); err != nil {
			return err
		}
	}
	return c.untilLed(p.topics...)
}

// formOnce lets members start within one heartbeat interval. It measures until the group is stable.
func formOnce(c cluster, g *assignedGroup, members int) (Values, error) {
	defer g.disconnect()
	if err := g.connect(members); err != nil {
		return nil, err
	}
	var took time.Duration
	cpu, err := c.spent(func() (err error) {
		took, err = g.form()
		return err
	})
	if err != nil {
		return nil, err
	}
	return Values{untilStable: took.Seconds() * 1e3, cpuMS: cpu.Seconds() * 1e3}, errors.Join(g.confirmStable(), g.shrinkTo(0))
}

func measureOneMore(b *bench, few manyPartitions) error {
	more := manyPartitions{each: few.each}
	for range b.scale.heartbeating*partitionsPerMember/few.each - len(few.topics) {
		more.topics = append(more.topics, b.topic())
	}
	all := manyPartitions{topics: slices.Concat(few.topics, more.topics), each: few.each}
	var turns []turn
	for _, subject := range b.modern() {
		b.progress.say(oneMoreCell + ", forming the group: " + subject)
		c := b.running[subject]
		if err := c.createAll(more); err != nil {
			return err
		}
		g := newConsumerGroup(c.addr(), b.group(), all)
		defer g.disconnect()
		if err := g.connect(b.scale.heartbeating); err != nil {
			return err
		}
		if _, err := g.settle(); err != nil {
			return fmt.Errorf("%s, %s: %w", oneMoreCell, subject, err)
		}
		turns = append(turns, turn{subject, func() (Values, error) { return oneMoreOnce(c, g) }})
	}
	return b.measureLoad(oneMoreCell, cpuMS, b.scale.rounds, turns)
}

// oneMoreOnce adds a member twice: first to measure the processor time, then while another group commits.
func oneMoreOnce(c cluster, g *assignedGroup) (Values, error) {
	values := Values{}
	for _, measure := range []func(cluster, *assignedGroup, Values) error{measureJoin, measureCommits} {
		members := len(g.members)
		time.Sleep(assignmentInterval) // so the join runs the assignor at once
		if err := g.connect(1); err != nil {
			return nil, err
		}
		if err := measure(c, g, values); err != nil {
			return nil, err
		}
		if err := g.confirmStable(); err != nil {
			return nil, err
		}
		time.Sleep(assignmentInterval)
		if err := g.shrinkTo(members); err != nil {
			return nil, err
		}
		if _, err := g.settle(); err != nil {
			return nil, err
		}
	}
	return values, nil
}

// measureJoin measures from the join of the last member until the group is stable. Each member must send a
// heartbeat for that. It would send one anyway, so the cost of as many plain heartbeats is subtracted.
func measureJoin(c cluster, g *assignedGroup, values Values) error {
	sweeps := 0
	cpu, err := c.spent(func() (err error) {
		begin := time.Now()
		if err := g.members[len(g.members)-1].heartbeat(); err != nil {
			return err
		}
		values[joinTook] = time.Since(begin).Seconds() * 1e3
		sweeps, err = g.settle()
		return err
	})
	if err != nil {
		return err
	}
	plain, err := c.spent(g.sweep)
	values[cpuMS], values[cpuAddedMS] = cpu.Seconds()*1e3, max(0, cpu-time.Duration(sweeps)*plain).Seconds()*1e3
	return err
}

// measureCommits measures the commits of another group, from the join of the last member until the group is
// stable. Both groups are in the same partition of __consumer_offsets.
func measureCommits(c cluster, g *assignedGroup, values Values) error {
	w, err := dial(c.addr())
	if err != nil {
		return err
	}
	defer w.close()
	other := &member{wire: w, topic: g.protocol.(consumerProtocol).topics[0], generation: -1}
	for i := 0; other.group == "" || offsetsPartition(other.group) != offsetsPartition(g.name); i++ {
		other.group = fmt.Sprint("other-", i)
	}
	warm := 0
	if _, err := other.commitWhile(func() bool { warm++; return warm <= 100 }); err != nil {
		return err
	}
	var took []float64
	begun := make(chan struct{})
	stop := inBackground(func(ctx context.Context) (err error) {
		first := true
		took, err = other.commitWhile(func() bool {
			if first {
				first = false
				close(begun)
				return true
			}
			return ctx.Err() == nil
		})
		return err
	})
	<-begun
	if err = g.members[len(g.members)-1].heartbeat(); err == nil {
		_, err = g.settle()
	}
	if err := errors.Join(err, stop()); err != nil {
		return err
	}
	slices.Sort(took)
	values[p99], values[longestCommit] = percentile(took, 0.99), slices.Max(took)
	return nil
}
