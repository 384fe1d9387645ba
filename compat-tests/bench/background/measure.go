// Package background measures the latency of producers during a chore. A chore is background work of a broker, such as a
// compaction. An episode does it once.
package background

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/crowd"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/noise"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/parallel"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
)

// The rounds of a warm-up must agree in episodeCPU, because results.WorkRate varies with the disk.
// It includes the preparation of an episode and the foreground, so no table shows it.
const episodeCPU = "cpu s/episode"

// Foreground is the load whose latency is measured.
var Foreground = crowd.Load{Name: "foreground", Producers: 10, Partitions: 1, Wide: 1, Rate: 1000}

// MeasureCell starts new brokers for a chore. The floor serves the same load at the same time. So it shows
// how much the chore delays any program on the machine.
func MeasureCell(b *runner.Bench, work Chore) error {
	b.InMemory = b.Scale.Diskless || work.InMemory
	if work.OnlyOurs {
		all := b.Brokers
		defer func() { b.Brokers = all }()
		b.Brokers = []string{results.Ours}
	}
	topic := b.Topic()
	f, addr, err := crowd.StartFloor(b, Foreground.Partitions, false)
	if err != nil {
		return err
	}
	defer f.Stop()
	atFloor, err := crowd.Open(crowd.Topic{Addr: addr, Name: topic}, Foreground)
	if err != nil {
		return err
	}
	defer atFloor.Close()
	var turns []runner.Turn
	var checks []func() error
	for _, subject := range b.Brokers {
		next, err := work.Start(b, subject, topic)
		if err != nil {
			return fmt.Errorf("%s: %w", subject, err)
		}
		c, check, err := crowd.Connect(b.Running[subject].Addr(), topic, Foreground)
		if err != nil {
			return err
		}
		defer c.Close()
		if err := heatForeground(b, subject, c); err != nil {
			return err
		}
		checks = append(checks, check)
		turns = append(turns, runner.Turn{Subject: subject, Measure: func() (results.Values, error) {
			if work.Kind == results.RareEvent { // the last turn has started a new broker
				if err := b.WarmUp(Foreground.Name, results.CPUPerBatch, crowd.Turn(b, subject, b.Running[subject][0].Pid(), c)); err != nil {
					return nil, err
				}
			}
			return backgroundOnce(b, b.Running[subject][0].Pid(), Foregrounds{c, atFloor}, next)
		}})
	}
	var rounds []results.Round
	if n := max(work.Rounds, b.Scale.LongRounds); work.Kind == results.RareEvent {
		rounds, err = b.Rounds(work.Name, n, turns)
	} else {
		rounds, err = b.WarmRounds(work.Name, episodeCPU, n, turns)
	}
	if err != nil {
		return err
	}
	for _, check := range checks {
		err = errors.Join(err, check())
	}
	for _, round := range rounds {
		round[results.Floor] = results.Values{results.P99: round[results.Ours][floorP99], results.QuietP99: round[results.Ours][floorQuietP99]}
		for _, subject := range b.Brokers {
			delete(round[subject], floorP99)
			delete(round[subject], floorQuietP99)
			delete(round[subject], episodeCPU)
		}
	}
	for _, subject := range b.Brokers {
		b.Running[subject].Destroy()
	}
	b.Add(results.Cell{Name: work.Name, Kind: work.Kind, Rounds: rounds})
	return err
}

// heatForeground heats a JVM with the producers alone.
func heatForeground(b *runner.Bench, subject string, c *crowd.Clients) error {
	return runner.HeatJVM(b, subject, func(runner.Cluster) error {
		_, err := c.FlatOut(runner.During(b.Scale.Crowd))
		return err
	})
}

// The values of the floor within the turn of a broker.
const floorP99, floorQuietP99 = "floor p99 ms", "floor p99 ms when quiet"

// Foregrounds has the crowd at a broker. A second crowd may send to the floor.
type Foregrounds []*crowd.Clients

// measure adds the latencies of each crowd to into, and sorts them.
func (p Foregrounds) measure(into *[2][]float64, more func() func() bool) error {
	return parallel.Run(len(p), func(i int) error {
		latencies, err := p[i].AtRate(more())
		into[i] = append(into[i], latencies...)
		slices.Sort(into[i])
		return err
	})
}

// MeasureQuiet measures while the broker has no other work.
func (p Foregrounds) MeasureQuiet(b *runner.Bench, into *[2][]float64) error {
	if err := runner.WriteBack(b); err != nil {
		return err
	}
	defer noise.HoldGarbage()()
	return p.measure(into, func() func() bool { return runner.During(b.Scale.Crowd) })
}

func (p Foregrounds) measureDuring(into *[2][]float64, work func() error) (err error) {
	var ended atomic.Bool
	measured := make(chan error, 1)
	go func() {
		measured <- p.measure(into, func() func() bool { return func() bool { return !ended.Load() } })
	}()
	defer func() { // also if work ends this goroutine
		ended.Store(true)
		err = errors.Join(err, <-measured)
	}()
	return work()
}

// MeasureEpisode does the next episode, and returns how long it took without its preparation.
func (p Foregrounds) MeasureEpisode(b *runner.Bench, into *[2][]float64, next NextEpisode) (time.Duration, error) {
	e, err := next()
	if err != nil {
		return 0, err
	}
	unback, err := noise.BackFreeMemory(b.Scale.Backlog)
	if err != nil {
		return 0, err
	}
	release := noise.HoldGarbage()
	begun := time.Now()
	if e.Begin != nil {
		err = p.measureDuring(new([2][]float64), func() error { e.Begin(); return nil })
	}
	err = errors.Join(err, p.measureDuring(into, e.Work))
	took := time.Since(begun)
	release()
	unback()
	if err != nil {
		return 0, err
	}
	return took, e.CleanUp()
}

// backgroundOnce measures the crowds of a broker and of the floor. It repeats the chore until it has as many
// latencies as without.
func backgroundOnce(b *runner.Bench, pid int, crowds Foregrounds, next NextEpisode) (results.Values, error) {
	var quiet, busy [2][]float64
	if err := crowds.MeasureQuiet(b, &quiet); err != nil {
		return nil, err
	}
	var worked time.Duration
	var episodes float64
	cpu, err := process.Spent([]int{pid}, func() error {
		for ; len(busy[0]) < len(quiet[0]); episodes++ {
			took, err := crowds.MeasureEpisode(b, &busy, next)
			if err != nil {
				return err
			}
			worked += took
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return results.Values{
		results.QuietP99: results.Percentile(quiet[0], 0.99), results.P99: results.Percentile(busy[0], 0.99),
		results.P50:      results.Percentile(busy[0], 0.5),
		results.WorkRate: episodes * float64(b.Scale.Backlog) / 1e6 / worked.Seconds(), episodeCPU: cpu.Seconds() / episodes,
		floorQuietP99: results.Percentile(quiet[1], 0.99), floorP99: results.Percentile(busy[1], 0.99),
	}, nil
}
