package crowd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/floor"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/noise"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

const SwitchesPerRequest = "context switches/request"

// MeasureCell measures a load at all brokers and at the floor. The topic exists at the brokers.
func MeasureCell(b *runner.Bench, topic string, l Load, synced bool) error {
	rounds, err := Rounds(b, append(slices.Clone(b.Brokers), results.Floor), topic, l, synced)
	b.Add(results.Cell{Name: l.Name, Rounds: rounds})
	return err
}

// Rounds measures running brokers and the floor in turns. The clients stay connected through all rounds.
func Rounds(b *runner.Bench, subjects []string, topic string, l Load, synced bool) ([]results.Round, error) {
	var turns []runner.Turn
	var checks []func() error
	for _, subject := range subjects {
		if subject == results.Floor {
			f, addr, err := StartFloor(b, l.Partitions, synced)
			if err != nil {
				return nil, err
			}
			defer f.Stop()
			c, err := Open(Topic{Addr: addr, Name: topic, Ends: make([]int64, l.Partitions)}, l)
			if err != nil {
				return nil, fmt.Errorf("%v, %s: %w", l, subject, err)
			}
			defer c.Close()
			turns = append(turns, Turn(b, subject, f.Pid(), c))
			continue
		}
		c, check, err := Connect(b.Running[subject].Addr(), topic, l)
		if err != nil {
			return nil, fmt.Errorf("%v, %s: %w", l, subject, err)
		}
		defer c.Close()
		turns, checks = append(turns, Turn(b, subject, b.Running[subject][0].Pid(), c)), append(checks, check)
	}
	rounds, err := b.WarmRounds(l.Name, results.CPUPerBatch, b.Scale.Rounds, turns)
	for _, check := range checks {
		err = errors.Join(err, check())
	}
	return rounds, err
}

// StartFloor starts a floor for many clients, and returns their address. The caller stops it.
func StartFloor(b *runner.Bench, partitions int, synced bool) (f *floor.Process, addr string, err error) {
	if f, err = floor.Start(b.TempDir()); err != nil {
		return nil, "", err
	}
	if addr, err = f.Ask(fmt.Sprintf("crowd %d %t", partitions, synced)); err != nil {
		f.Stop()
	}
	return f, addr, err
}

// Connect connects a crowd to a broker. check fails unless the topic has grown by exactly the acknowledged
// records.
func Connect(addr, name string, l Load) (c *Clients, check func() error, err error) {
	before, err := DescribeTopic(addr, name, l.Partitions)
	if err != nil {
		return nil, nil, err
	}
	c, err = Open(before, l)
	return c, func() error {
		after, err := DescribeTopic(addr, name, l.Partitions)
		if err != nil {
			return err
		}
		var grown int64
		for i := range after.Ends {
			grown += after.Ends[i] - before.Ends[i]
		}
		if grown != c.acknowledged*crowdRecords {
			return fmt.Errorf("%v: %d records were acknowledged, but the topic has grown by %d", l, c.acknowledged*crowdRecords, grown)
		}
		return nil
	}, err
}

// DescribeTopic waits until all partitions of a topic report their end offsets.
func DescribeTopic(addr, name string, partitions int) (Topic, error) {
	t := Topic{Addr: addr, Name: name, Ends: make([]int64, partitions)}
	err := setup.WithAdmin(addr, func(ctx context.Context, admin *kadm.Client) error {
		var ends kadm.ListedOffsets
		err := poll.Within(timeout.Admin).Every(20 * time.Millisecond).Try(func() (err error) {
			ends, err = admin.ListEndOffsets(ctx, name)
			if err == nil && len(ends[name]) != partitions {
				return fmt.Errorf("it has %d", len(ends[name]))
			}
			return errors.Join(err, ends.Error())
		})
		if err != nil {
			return fmt.Errorf("%s has no end offsets of %d partitions: %w", name, partitions, err)
		}
		ends.Each(func(o kadm.ListedOffset) { t.Ends[o.Partition] = o.Offset })
		details, err := admin.ListTopics(ctx, name)
		t.ID = details[name].ID
		return err
	})
	return t, err
}

// crowdBytesASecond is more than a crowd writes.
const crowdBytesASecond = 100e6

// Turn measures the process that serves a crowd.
func Turn(b *runner.Bench, subject string, pid int, c *Clients) runner.Turn {
	send := c.AtRate
	if c.load.Rate == 0 {
		send = c.FlatOut
	}
	return runner.Turn{Subject: subject, Measure: func() (results.Values, error) {
		release, err := noise.BackFreeMemory(int64(b.Scale.Crowd.Seconds() * crowdBytesASecond))
		if err != nil {
			return nil, err
		}
		defer release()
		defer noise.HoldGarbage()()
		before, begin := process.SwitchesOf(pid), time.Now()
		var latencies []float64
		cpu, err := process.Spent([]int{pid}, func() (err error) {
			latencies, err = send(runner.During(b.Scale.Crowd))
			return err
		})
		if err != nil {
			return nil, err
		}
		took, after := time.Since(begin), process.SwitchesOf(pid)
		requests := float64(len(latencies))
		batches := requests * float64(c.load.Wide)
		v := results.Values{
			results.CPUPerBatch: cpu.Seconds() * 1e6 / batches, results.CoresBusy: cpu.Seconds() / took.Seconds(),
			results.P50: results.Percentile(latencies, 0.5), results.P99: results.Percentile(latencies, 0.99),
			SwitchesPerRequest: float64(after-before) / requests,
		}
		if c.load.Rate == 0 { // otherwise all subjects have the same rate
			v[results.BatchesASecond] = batches / took.Seconds()
		}
		return v, nil
	}}
}
