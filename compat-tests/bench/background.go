package main

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"time"
)

const (
	quietP99   = "p99 ms when quiet"
	choreSpeed = "MB/s of the work"
	// The rounds of a warm-up must agree in episodeCPU, because choreSpeed varies with the disk.
	// It includes the preparation of an episode and the foreground, so no table shows it.
	episodeCPU = "cpu s/episode"
)

// foreground is the load whose latency is measured.
var foreground = crowdLoad{name: "foreground", producers: 10, partitions: 1, wide: 1, rate: 1000}

// backgroundScenario measures the p99 of a produce at a quiet broker, and during each chore.
func backgroundScenario(b *bench) error {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(runtime.NumCPU() + 2)) // each crowd keeps one while it waits
	all := selected(b.scale, chores())
	for i, c := range all {
		b.progress.at(i, len(all), c.name)
		if err := backgroundCell(b, c); err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
	}
	return nil
}

// backgroundCell starts new brokers for a chore. The floor serves the same load at the same time. So it shows
// how much the chore delays any program on the machine.
func backgroundCell(b *bench, work chore) error {
	b.inMemory = b.scale.diskless || work.inMemory
	if work.onlyOurs {
		all := b.brokers
		defer func() { b.brokers = all }()
		b.brokers = []string{ours}
	}
	topic := b.topic()
	f, addr, err := startCrowdFloor(b, foreground.partitions, false)
	if err != nil {
		return err
	}
	defer f.stop()
	atFloor, err := openCrowd(crowdTopic{addr: addr, name: topic}, foreground)
	if err != nil {
		return err
	}
	defer atFloor.close()
	var turns []turn
	var checks []func() error
	for _, subject := range b.brokers {
		next, err := work.start(b, subject, topic)
		if err != nil {
			return fmt.Errorf("%s: %w", subject, err)
		}
		c, check, err := crowdAt(b.running[subject].addr(), topic, foreground)
		if err != nil {
			return err
		}
		defer c.close()
		if err := heatForeground(b, subject, c); err != nil {
			return err
		}
		checks = append(checks, check)
		turns = append(turns, turn{subject, func() (Values, error) {
			if work.kind == rareEvent { // the last turn has started a new broker
				if err := b.warmUp(foreground.name, cpuPerBatch, crowdTurn(b, subject, b.running[subject][0].Pid(), c)); err != nil {
					return nil, err
				}
			}
			return backgroundOnce(b, b.running[subject][0].Pid(), foregrounds{c, atFloor}, next)
		}})
	}
	var rounds []Round
	if n := max(work.rounds, b.scale.long); work.kind == rareEvent {
		rounds, err = b.rounds(work.name, n, turns)
	} else {
		rounds, err = b.warmRounds(work.name, episodeCPU, n, turns)
	}
	if err != nil {
		return err
	}
	for _, check := range checks {
		err = errors.Join(err, check())
	}
	for _, round := range rounds {
		round[theFloor] = Values{p99: round[ours][floorP99], quietP99: round[ours][floorQuietP99]}
		for _, subject := range b.brokers {
			delete(round[subject], floorP99)
			delete(round[subject], floorQuietP99)
			delete(round[subject], episodeCPU)
		}
	}
	for _, subject := range b.brokers {
		b.running[subject].destroy()
	}
	b.add(Cell{Name: work.name, Kind: work.kind, Rounds: rounds})
	return err
}

// heatForeground heats a JVM with the producers alone.
func heatForeground(b *bench, subject string, c *crowd) error {
	return heatJVM(b, subject, func(cluster) error {
		_, err := c.flatOut(during(b.scale.crowd))
		return err
	})
}

// The values of the floor within the turn of a broker.
const floorP99, floorQuietP99 = "floor p99 ms", "floor p99 ms when quiet"

// foregrounds has the crowd at a broker. A second crowd may send to the floor.
type foregrounds []*crowd

// measure adds the latencies of each crowd to into, and sorts them.
func (p foregrounds) measure(into *[2][]float64, more func() func() bool) error {
	return together(len(p), func(i int) error {
		latencies, err := p[i].atRate(more())
		into[i] = append(into[i], latencies...)
		slices.Sort(into[i])
		return err
	})
}

// measureQuiet measures while the broker has no other work.
func (p foregrounds) measureQuiet(b *bench, into *[2][]float64) error {
	if err := writeBack(b); err != nil {
		return err
	}
	defer holdGarbage()()
	return p.measure(into, func() func() bool { return during(b.scale.crowd) })
}

func (p foregrounds) measureDuring(into *[2][]float64, work func() error) (err error) {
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

// measureEpisode does the next episode, and returns how long it took without its preparation.
func (p foregrounds) measureEpisode(b *bench, into *[2][]float64, next nextEpisode) (time.Duration, error) {
	e, err := next()
	if err != nil {
		return 0, err
	}
	unback, err := backFreeMemory(b.scale.backlog)
	if err != nil {
		return 0, err
	}
	release := holdGarbage()
	begun := time.Now()
	if e.begin != nil {
		err = p.measureDuring(new([2][]float64), func() error { e.begin(); return nil })
	}
	err = errors.Join(err, p.measureDuring(into, e.work))
	took := time.Since(begun)
	release()
	unback()
	if err != nil {
		return 0, err
	}
	return took, e.cleanUp()
}

// backgroundOnce measures the crowds of a broker and of the floor. It repeats the chore until it has as many
// latencies as without.
func backgroundOnce(b *bench, pid int, crowds foregrounds, next nextEpisode) (Values, error) {
	var quiet, busy [2][]float64
	if err := crowds.measureQuiet(b, &quiet); err != nil {
		return nil, err
	}
	var worked time.Duration
	var episodes float64
	cpu, err := spent([]int{pid}, func() error {
		for ; len(busy[0]) < len(quiet[0]); episodes++ {
			took, err := crowds.measureEpisode(b, &busy, next)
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
	return Values{
		quietP99: percentile(quiet[0], 0.99), p99: percentile(busy[0], 0.99), p50: percentile(busy[0], 0.5),
		choreSpeed: episodes * float64(b.scale.backlog) / 1e6 / worked.Seconds(), episodeCPU: cpu.Seconds() / episodes,
		floorQuietP99: percentile(quiet[1], 0.99), floorP99: percentile(busy[1], 0.99),
	}, nil
}
