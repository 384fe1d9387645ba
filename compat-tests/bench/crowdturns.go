package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"golang.org/x/sys/unix"

	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

const (
	coresBusy          = "busy cores"
	cpuPerBatch        = "cpu µs/batch"
	batchesASecond     = "batches/s"
	switchesPerRequest = "context switches/request"
)

// crowdCell measures a load at all brokers and at the floor. The topic exists at the brokers.
func crowdCell(b *bench, topic string, l crowdLoad, synced bool) error {
	rounds, err := crowdRounds(b, append(slices.Clone(b.brokers), theFloor), topic, l, synced)
	b.add(Cell{Name: l.name, Rounds: rounds})
	return err
}

// crowdRounds measures running brokers and the floor in turns. The clients stay connected through all rounds.
func crowdRounds(b *bench, subjects []string, topic string, l crowdLoad, synced bool) ([]Round, error) {
	var turns []turn
	var checks []func() error
	for _, subject := range subjects {
		if subject == theFloor {
			f, addr, err := startCrowdFloor(b, l.partitions, synced)
			if err != nil {
				return nil, err
			}
			defer f.stop()
			c, err := openCrowd(crowdTopic{addr: addr, name: topic, ends: make([]int64, l.partitions)}, l)
			if err != nil {
				return nil, fmt.Errorf("%v, %s: %w", l, subject, err)
			}
			defer c.close()
			turns = append(turns, crowdTurn(b, subject, f.pid(), c))
			continue
		}
		c, check, err := crowdAt(b.running[subject].addr(), topic, l)
		if err != nil {
			return nil, fmt.Errorf("%v, %s: %w", l, subject, err)
		}
		defer c.close()
		turns, checks = append(turns, crowdTurn(b, subject, b.running[subject][0].Pid(), c)), append(checks, check)
	}
	rounds, err := b.warmRounds(l.name, cpuPerBatch, b.scale.rounds, turns)
	for _, check := range checks {
		err = errors.Join(err, check())
	}
	return rounds, err
}

// startCrowdFloor starts a floor for many clients, and returns their address. The caller stops it.
func startCrowdFloor(b *bench, partitions int, synced bool) (f *floor, addr string, err error) {
	if f, err = startFloor(b.TempDir()); err != nil {
		return nil, "", err
	}
	if addr, err = f.put(fmt.Sprintf("crowd %d %t", partitions, synced)); err != nil {
		f.stop()
	}
	return f, addr, err
}

// writeBack writes the files of the scenario to their disk now, so that the kernel does not do it during a turn.
func writeBack(b *bench) error {
	dir, err := unix.Open(b.TempDir(), unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	return errors.Join(unix.Syncfs(dir), unix.Close(dir))
}

// crowdAt connects a crowd to a broker. check fails unless the topic has grown by exactly the acknowledged
// records.
func crowdAt(addr, name string, l crowdLoad) (c *crowd, check func() error, err error) {
	before, err := describeCrowdTopic(addr, name, l.partitions)
	if err != nil {
		return nil, nil, err
	}
	c, err = openCrowd(before, l)
	return c, func() error {
		after, err := describeCrowdTopic(addr, name, l.partitions)
		if err != nil {
			return err
		}
		var grown int64
		for i := range after.ends {
			grown += after.ends[i] - before.ends[i]
		}
		if grown != c.acknowledged*crowdRecords {
			return fmt.Errorf("%v: %d records were acknowledged, but the topic has grown by %d", l, c.acknowledged*crowdRecords, grown)
		}
		return nil
	}, err
}

// describeCrowdTopic waits until all partitions of a topic report their end offsets.
func describeCrowdTopic(addr, name string, partitions int) (crowdTopic, error) {
	t := crowdTopic{addr: addr, name: name, ends: make([]int64, partitions)}
	err := withAdmin(addr, func(ctx context.Context, admin *kadm.Client) error {
		var ends kadm.ListedOffsets
		err := poll.Within(adminLimit).Every(20 * time.Millisecond).Try(func() (err error) {
			ends, err = admin.ListEndOffsets(ctx, name)
			if err == nil && len(ends[name]) != partitions {
				return fmt.Errorf("it has %d", len(ends[name]))
			}
			return errors.Join(err, ends.Error())
		})
		if err != nil {
			return fmt.Errorf("%s has no end offsets of %d partitions: %w", name, partitions, err)
		}
		ends.Each(func(o kadm.ListedOffset) { t.ends[o.Partition] = o.Offset })
		details, err := admin.ListTopics(ctx, name)
		t.id = details[name].ID
		return err
	})
	return t, err
}

// crowdBytesASecond is more than a crowd writes.
const crowdBytesASecond = 100e6

// crowdTurn measures the process that serves a crowd.
func crowdTurn(b *bench, subject string, pid int, c *crowd) turn {
	send := c.atRate
	if c.load.rate == 0 {
		send = c.flatOut
	}
	return turn{subject, func() (Values, error) {
		release, err := backFreeMemory(int64(b.scale.crowd.Seconds() * crowdBytesASecond))
		if err != nil {
			return nil, err
		}
		defer release()
		defer holdGarbage()()
		before, begin := switchesOf(pid), time.Now()
		var latencies []float64
		cpu, err := spent([]int{pid}, func() (err error) {
			latencies, err = send(during(b.scale.crowd))
			return err
		})
		if err != nil {
			return nil, err
		}
		took, after := time.Since(begin), switchesOf(pid)
		requests := float64(len(latencies))
		batches := requests * float64(c.load.wide)
		v := Values{
			cpuPerBatch: cpu.Seconds() * 1e6 / batches, coresBusy: cpu.Seconds() / took.Seconds(),
			p50: percentile(latencies, 0.5), p99: percentile(latencies, 0.99), switchesPerRequest: float64(after-before) / requests,
		}
		if c.load.rate == 0 { // otherwise all subjects have the same rate
			v[batchesASecond] = batches / took.Seconds()
		}
		return v, nil
	}}
}
