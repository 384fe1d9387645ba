package main

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// warmRounds is rounds after a warm-up of each subject. The JVMs go first, so that the others do not cool down meanwhile.
func (b *bench) warmRounds(what, cost string, n int, turns []turn) ([]Round, error) {
	turns = slices.Clone(turns)
	for _, jvm := range []bool{true, false} {
		for i, t := range turns {
			if isJVM(t.subject) != jvm {
				continue
			}
			if err := b.warmUp(what, cost, t); err != nil {
				return nil, err
			}
			if warmedUp(b.warmUps, t.subject) {
				turns[i].measure = func() (Values, error) { return b.whileWarm(t) }
			}
		}
	}
	if b.scale.warmUp > 0 {
		if err := writeBack(b); err != nil {
			return nil, err
		}
	}
	return b.rounds(what, n, turns)
}

// warmUp repeats the turn of a JVM until it is warm or the scale's time is over. The next cell stores the evidence.
// Any other subject takes one turn.
func (b *bench) warmUp(what, cost string, t turn) error {
	if b.scale.warmUp == 0 {
		return nil
	}
	w := WarmUp{Subject: t.subject, Value: cost}
	for more := during(b.scale.warmUp * time.Duration(len(b.running[t.subject]))); !w.warm() && (more() || len(w.Costs) < agreeingRounds); {
		b.progress.say(fmt.Sprintf("%s, warm-up %d: %s", what, len(w.Costs)+1, t.subject))
		values, shares, err := b.watchCompilers(t)
		if err != nil {
			return fmt.Errorf("%s, warm-up of %s: %w", what, t.subject, err)
		}
		if !isJVM(t.subject) {
			return nil
		}
		w.Costs, w.Compilers = append(w.Costs, rounded(values[cost])), append(w.Compilers, shares)
	}
	b.progress.print("  " + w.String())
	b.warmUps = append(b.warmUps, w)
	return nil
}

// warmAttempts is how often the turn of a warm JVM is measured at most. Even a warm JVM compiles now and then.
const warmAttempts = 8

// whileWarm measures the turn of a warm JVM, and again if the JVM compiled too much meanwhile.
func (b *bench) whileWarm(t turn) (Values, error) {
	for attempt := 1; ; attempt++ {
		values, shares, err := b.watchCompilers(t)
		if err != nil {
			return nil, err
		}
		if values[compilers] = slices.Max(shares); values[compilers] < warmCompilers || attempt == warmAttempts {
			return values, nil
		}
	}
}

// watchCompilers measures a turn. It also returns the compilers' share of the whole turn for each JVM of the subject.
func (b *bench) watchCompilers(t turn) (values Values, shares []float64, err error) {
	if !isJVM(t.subject) {
		values, err = t.measure()
		return values, nil, err
	}
	before, err := b.jvmTimes(b.running[t.subject])
	if err != nil {
		return nil, nil, err
	}
	if values, err = t.measure(); err != nil {
		return nil, nil, err
	}
	after, err := b.jvmTimes(b.running[t.subject])
	for i := range after {
		shares = append(shares, math.Ceil(100*after[i].shareSince(before[i]))/100)
	}
	return values, shares, err
}

// warmForEvent warms up the JVMs among the subjects with a producer and a consumer of a partition on each broker.
func warmForEvent(b *bench, subjects ...string) error {
	for _, subject := range subjects {
		if !isJVM(subject) {
			continue
		}
		c, topic := b.running[subject], b.topic()
		if err := createTopics(c.addr(), len(c), topic); err != nil {
			return err
		}
		client, err := kgo.NewClient(kgo.SeedBrokers(c.addr()), kgo.DefaultProduceTopic(topic), kgo.ConsumeTopics(topic),
			kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerLinger(0))
		if err != nil {
			return err
		}
		err = b.warmUp("traffic", cpuUsRecord, turn{subject, func() (Values, error) { return echo(c, client, b.scale.crowd) }})
		if client.Close(); err != nil {
			return err
		}
	}
	return nil
}

// echo produces and consumes one record after the other for a time.
func echo(c cluster, client *kgo.Client, limit time.Duration) (Values, error) {
	ctx, cancel := context.WithTimeout(context.Background(), loadLimit)
	defer cancel()
	records := 0
	cpu, err := c.spent(func() (err error) {
		for more := during(limit); err == nil && more(); records++ {
			if err = client.ProduceSync(ctx, kgo.StringRecord("warm")).FirstErr(); err == nil {
				err = client.PollFetches(ctx).Err()
			}
		}
		return err
	})
	return Values{cpuUsRecord: float64(cpu.Microseconds()) / float64(records)}, err
}
