// Package manybrokers has the scenarios that measure fail-over among many real or simulated brokers.
package manybrokers

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/zkwatch"
)

// Name names the scenario that measures fail-over in a large cluster of real processes.
const Name = "brokers"

const (
	idleEmptyCase       = "idle, no topic"
	idleTopicCase       = "idle, with the topic"
	frozenCase          = "frozen"
	crashCase           = "kill -9"
	controllerCrashCase = "kill -9 of the controller"
	metadataCase        = "Metadata"
)

// Scenario gives each build a new cluster in each round. Only one cluster runs at a time.
func Scenario(b *runner.Bench) error {
	all := []string{idleEmptyCase, idleTopicCase, frozenCase, crashCase, controllerCrashCase, metadataCase}
	if !slices.ContainsFunc(all, b.Wants) {
		return fmt.Errorf("--only matches no case; they are %q", all)
	}
	b.InMemory = true
	run := runner.ThisRun(b.Scale, time.Now())
	subjects := b.Builds()
	var failed error
	for round := range b.Scale.LongRounds {
		b.Progress.At(round, b.Scale.LongRounds, fmt.Sprintf("round %d", round+1))
		for _, subject := range subjects {
			t := &manyBrokersTurn{b: b, subject: subject, round: round, run: &run}
			if err := t.measure(); err != nil {
				failed = errors.Join(failed, fmt.Errorf("%s: %w", subject, err))
			}
		}
		slices.Reverse(subjects)
	}
	return failed
}

// manyBrokersTurn measures all cases for one subject.
type manyBrokersTurn struct {
	b       *runner.Bench
	subject string
	round   int
	run     *results.Run

	amongThree map[string]float64   // the idle cost in a cluster of three, by case
	idle       zkwatch.RequestCount // of the large cluster with its topic
}

func (t *manyBrokersTurn) measure() error {
	if err := t.measureThree(); err != nil {
		return fmt.Errorf("three brokers: %w", err)
	}
	c, err := startRacked(t.b, t.subject, t.b.Scale.ManyBrokers)
	defer c.destroy()
	if err != nil {
		return err
	}
	if err := t.measureCase(c, idleEmptyCase, t.idleEmpty); err != nil {
		return err
	}
	if err := c.createTopic(); err != nil {
		return err
	}
	// The freeze follows the quiet period, because brokers that were late wait longer for a silent one.
	for _, next := range []struct {
		name    string
		measure func(*rackedCluster) (results.Values, error)
	}{
		{idleTopicCase, t.idleWithTopic},
		{frozenCase, (*rackedCluster).freeze},
		{crashCase, func(c *rackedCluster) (results.Values, error) { return t.crash(c, false) }},
		{controllerCrashCase, func(c *rackedCluster) (results.Values, error) { return t.crash(c, true) }},
		{metadataCase, (*rackedCluster).compareMetadata},
	} {
		if err := t.measureCase(c, next.name, next.measure); err != nil {
			return err
		}
	}
	return nil
}

func (t *manyBrokersTurn) measureThree() error {
	cases := []string{idleEmptyCase, idleTopicCase}
	if !slices.ContainsFunc(cases, t.b.Wants) {
		return nil
	}
	c, err := startRacked(t.b, t.subject, Racks)
	defer c.destroy()
	if err != nil {
		return err
	}
	t.amongThree = map[string]float64{}
	for _, name := range cases {
		if name == idleTopicCase {
			if err := c.createTopic(); err != nil {
				return err
			}
		}
		if err := c.settle(); err != nil {
			return err
		}
		c.say("three brokers, " + name)
		t.amongThree[name], err = c.idlePercent(2 * t.b.Scale.Idle)
		if err != nil {
			return err
		}
	}
	return nil
}

// measureCase measures a case in a healthy cluster, if --only selects it.
func (t *manyBrokersTurn) measureCase(c *rackedCluster, name string, measure func(*rackedCluster) (results.Values, error)) error {
	if !t.b.Wants(name) {
		return nil
	}
	cell := fmt.Sprintf("%d brokers: %s", len(c.brokers), name)
	if err := c.settle(); err != nil {
		return fmt.Errorf("before %s: %w", cell, err)
	}
	before, err := c.zookeeper.Registrations(len(c.brokers))
	if err != nil {
		return err
	}
	victims := len(c.victims)
	c.say(cell)
	values, err := measure(c)
	if err != nil {
		return fmt.Errorf("%s: %w", cell, err)
	}
	t.add(cell, values)
	after, err := c.zookeeper.Registrations(len(c.brokers))
	if err != nil {
		return err
	}
	for i := range after {
		if after[i] != before[i] && !slices.Contains(c.victims[victims:], int32(i+1)) {
			t.b.Logf("%s, %s: the healthy broker %d lost its registration, which distorts the figures", cell, t.subject, i+1)
		}
	}
	return nil
}

// add stores values at once. Their cell has its own Run, so it is reported even if a later case fails.
func (t *manyBrokersTurn) add(name string, values results.Values) {
	i := slices.IndexFunc(t.b.Cells, func(c results.Cell) bool { return c.Name == name })
	if i < 0 {
		i = len(t.b.Cells)
		t.b.Add(results.Cell{Name: name, Run: t.run})
	}
	cell := &t.b.Cells[i]
	for len(cell.Rounds) <= t.round {
		cell.Rounds = append(cell.Rounds, results.Round{})
	}
	cell.Rounds[t.round][t.subject] = values
}

func (t *manyBrokersTurn) idleEmpty(c *rackedCluster) (results.Values, error) {
	percent, err := c.idlePercent(2 * t.b.Scale.Idle)
	return idleValues(percent, t.amongThree[idleEmptyCase]), err
}

// idleWithTopic also counts the requests to ZooKeeper, for the crashes.
func (t *manyBrokersTurn) idleWithTopic(c *rackedCluster) (results.Values, error) {
	var percent float64
	idle, err := c.zookeeper.CountRequests(func() (err error) {
		percent, err = c.idlePercent(c.crashPeriod())
		return err
	})
	t.idle = idle
	return idleValues(percent, t.amongThree[idleTopicCase]), err
}

func (t *manyBrokersTurn) crash(c *rackedCluster, controller bool) (results.Values, error) {
	if t.idle.Length == 0 { // --only has left that case out
		if _, err := t.idleWithTopic(c); err != nil {
			return nil, err
		}
	}
	return c.crash(controller, t.idle)
}
