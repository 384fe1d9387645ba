package runner

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
)

// WarmRounds is rounds after a warm-up of each subject. The JVMs go first, so that the others do not cool down meanwhile.
func (b *Bench) WarmRounds(what, cost string, n int, turns []Turn) ([]results.Round, error) {
	turns = slices.Clone(turns)
	for _, jvm := range []bool{true, false} {
		for i, t := range turns {
			if results.IsJVM(t.Subject) != jvm {
				continue
			}
			if err := b.WarmUp(what, cost, t); err != nil {
				return nil, err
			}
			if results.WarmedUp(b.WarmUps, t.Subject) {
				turns[i].Measure = func() (results.Values, error) { return b.whileWarm(t) }
			}
		}
	}
	if b.Scale.WarmUp > 0 {
		if err := WriteBack(b); err != nil {
			return nil, err
		}
	}
	return b.Rounds(what, n, turns)
}

// WarmUp repeats the turn of a JVM until it is warm or the scale's time is over. The next cell stores the evidence.
// Any other subject takes one turn.
func (b *Bench) WarmUp(what, cost string, t Turn) error {
	if b.Scale.WarmUp == 0 {
		return nil
	}
	w := results.WarmUp{Subject: t.Subject, Value: cost}
	for more := During(b.Scale.WarmUp * time.Duration(len(b.Running[t.Subject]))); !w.Warm() && (more() || len(w.Costs) < results.AgreeingRounds); {
		b.Progress.Say(fmt.Sprintf("%s, warm-up %d: %s", what, len(w.Costs)+1, t.Subject))
		values, shares, err := b.WatchCompilers(t)
		if err != nil {
			return fmt.Errorf("%s, warm-up of %s: %w", what, t.Subject, err)
		}
		if !results.IsJVM(t.Subject) {
			return nil
		}
		w.Costs, w.Compilers = append(w.Costs, results.Rounded(values[cost])), append(w.Compilers, shares)
	}
	b.Progress.Print("  " + w.String())
	b.WarmUps = append(b.WarmUps, w)
	return nil
}

// warmAttempts is how often the turn of a warm JVM is measured at most. Even a warm JVM compiles now and then.
const warmAttempts = 8

// whileWarm measures the turn of a warm JVM, and again if the JVM compiled too much meanwhile.
func (b *Bench) whileWarm(t Turn) (results.Values, error) {
	for attempt := 1; ; attempt++ {
		values, shares, err := b.WatchCompilers(t)
		if err != nil {
			return nil, err
		}
		if values[results.Compilers] = slices.Max(shares); values[results.Compilers] < results.WarmCompilers || attempt == warmAttempts {
			return values, nil
		}
	}
}

// WatchCompilers measures a turn. It also returns the compilers' share of the whole turn for each JVM of the subject.
func (b *Bench) WatchCompilers(t Turn) (values results.Values, shares []float64, err error) {
	if !results.IsJVM(t.Subject) {
		values, err = t.Measure()
		return values, nil, err
	}
	before, err := b.jvmTimes(b.Running[t.Subject])
	if err != nil {
		return nil, nil, err
	}
	if values, err = t.Measure(); err != nil {
		return nil, nil, err
	}
	after, err := b.jvmTimes(b.Running[t.Subject])
	for i := range after {
		shares = append(shares, math.Ceil(100*after[i].shareSince(before[i]))/100)
	}
	return values, shares, err
}

// WarmForEvent warms up the JVMs among the subjects with a producer and a consumer of a partition on each broker.
func WarmForEvent(b *Bench, subjects ...string) error {
	for _, subject := range subjects {
		if !results.IsJVM(subject) {
			continue
		}
		c, topic := b.Running[subject], b.Topic()
		if err := setup.CreateTopics(c.Addr(), len(c), topic); err != nil {
			return err
		}
		client, err := kgo.NewClient(kgo.SeedBrokers(c.Addr()), kgo.DefaultProduceTopic(topic), kgo.ConsumeTopics(topic),
			kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerLinger(0))
		if err != nil {
			return err
		}
		err = b.WarmUp("traffic", results.CPUPerRecord, Turn{subject, func() (results.Values, error) { return echo(c, client, b.Scale.Crowd) }})
		if client.Close(); err != nil {
			return err
		}
	}
	return nil
}

// echo produces and consumes one record after the other for a time.
func echo(c Cluster, client *kgo.Client, limit time.Duration) (results.Values, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Load)
	defer cancel()
	records := 0
	cpu, err := c.Spent(func() (err error) {
		for more := During(limit); err == nil && more(); records++ {
			if err = client.ProduceSync(ctx, kgo.StringRecord("warm")).FirstErr(); err == nil {
				err = client.PollFetches(ctx).Err()
			}
		}
		return err
	})
	return results.Values{results.CPUPerRecord: float64(cpu.Microseconds()) / float64(records)}, err
}

// During returns a function that is true for a time, counted from its first call.
func During(d time.Duration) func() bool {
	var begin time.Time
	return func() bool {
		if begin.IsZero() {
			begin = time.Now()
		}
		return time.Since(begin) < d
	}
}

// WriteBack writes the files of the scenario to their disk now, so that the kernel does not do it during a turn.
func WriteBack(b *Bench) error {
	dir, err := unix.Open(b.TempDir(), unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	return errors.Join(unix.Syncfs(dir), unix.Close(dir))
}
