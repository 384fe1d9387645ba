package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

const moveLatency = "cluster-move-latency"

const (
	betweenBrokers  = "between brokers"
	betweenDisks    = "between disks, until synced"
	duringMoves     = "a producer meanwhile"
	p99WithoutMoves = "p99 ms without moves"
)

// moveScenario moves a partition with data between brokers, and between two log directories of a broker.
// Nothing limits the speed of the moves.
func moveScenario(b *bench) error {
	topic, bytes, err := startMovable(b)
	if err != nil {
		return err
	}
	// Gracchus syncs the future log before it deletes the old one, and Kafka does not. So both count until the future log is on
	// the disk.
	toOtherDisk := func(c cluster, topic string) error { return errors.Join(c.moveToOtherDisk(topic), writeBack(b)) }
	for i, cell := range []struct {
		name string
		move func(cluster, string) error
	}{{betweenBrokers, cluster.moveToNextBroker}, {betweenDisks, toOtherDisk}} {
		b.progress.at(i, 2, cell.name)
		if err := warmForEvent(b, b.brokers...); err != nil {
			return err
		}
		turns := b.turns(func(c cluster) (Values, error) {
			return moveOnce(b, c, bytes, func() error { return cell.move(c, topic) })
		})
		if err := b.measure(cell.name, rareEvent, b.scale.rounds, turns); err != nil {
			return err
		}
	}
	return nil
}

func moveOnce(b *bench, c cluster, bytes int64, move func() error) (Values, error) {
	if err := writeBack(b); err != nil {
		return nil, err
	}
	release, err := backFreeMemory(bytes)
	if err != nil {
		return nil, err
	}
	defer release()
	begin := time.Now()
	cpu, err := c.spent(move)
	return Values{cpuPerGB: cpu.Seconds() * gb / float64(bytes), rate: float64(bytes) / 1e6 / time.Since(begin).Seconds()}, err
}

// moveLatencyScenario measures the latency of a producer with and without moves of another partition. All
// files are in memory: while a virtual machine writes much to its disk, the host may stop it for some
// hundredths of a second again and again.
func moveLatencyScenario(b *bench) error {
	b.inMemory = true
	topic, _, err := startMovable(b)
	if err != nil {
		return err
	}
	b.progress.at(0, 1, duringMoves)
	if err := warmForEvent(b, b.brokers...); err != nil {
		return err
	}
	rounds, err := b.rounds(duringMoves, b.scale.rounds, b.turns(func(c cluster) (Values, error) {
		usual, err := latencyOnce(b, c, clusterLatencyRate)
		if err != nil {
			return nil, err
		}
		stop := c.keepMoving(topic)
		busy, err := latencyOnce(b, c, clusterLatencyRate)
		return Values{p99WithoutMoves: usual[p99], p99: busy[p99]}, errors.Join(err, stop())
	}))
	if err != nil {
		return err
	}
	b.add(Cell{Name: duringMoves, Kind: rareEvent, Rounds: rounds})
	return nil
}

// startMovable starts the clusters, and writes bytes to a topic with one partition and one replica.
func startMovable(b *bench) (topic string, bytes int64, err error) {
	for _, subject := range b.brokers {
		if _, err := b.startClusterOn(subject, 2); err != nil {
			return "", 0, fmt.Errorf("three brokers, %s: %w", subject, err)
		}
	}
	topic = b.topic()
	l := load{record: 1 << 10, batch: 1 << 20, codec: "none", acks: "all", bytes: b.scale.largeBatches}
	for _, subject := range b.brokers {
		b.progress.say("producing what moves: " + subject)
		addr := b.running[subject].addr()
		if err := createUnreplicated(addr, 1, topic); err != nil {
			return "", 0, err
		}
		if _, err := produce(addr, topic, l, b.payload.values(l.record)); err != nil {
			return "", 0, err
		}
	}
	return topic, l.bytes, nil
}

// moveToNextBroker moves the only replica of a topic's partition.
func (c cluster) moveToNextBroker(topic string) error {
	return withAdmin(c.addr(), func(ctx context.Context, admin *kadm.Client) error {
		leader, err := leaderOf(ctx, admin, topic)
		if err != nil {
			return err
		}
		var move kadm.AlterPartitionAssignmentsReq
		move.Assign(topic, 0, []int32{leader%int32(len(c)) + 1})
		return moveAll(ctx, admin, move, 20*time.Millisecond)
	})
}

func leaderOf(ctx context.Context, admin *kadm.Client, topic string) (int32, error) {
	topics, err := admin.ListTopics(ctx, topic)
	if err != nil {
		return 0, err
	}
	p, ok := topics[topic].Partitions[0]
	if !ok || p.Leader < 0 {
		return 0, fmt.Errorf("%s has no leader", topic)
	}
	return p.Leader, nil
}

// moveToOtherDisk moves it to the other log directory of its broker.
func (c cluster) moveToOtherDisk(topic string) error {
	return withAdmin(c.addr(), func(ctx context.Context, admin *kadm.Client) error {
		leader, err := leaderOf(ctx, admin, topic)
		if err != nil {
			return err
		}
		partition := kadm.TopicsSet{topic: {0: {}}}
		at := func() (dirs []string, err error) {
			all, err := admin.DescribeBrokerLogDirs(ctx, leader, partition)
			for _, dir := range all {
				if _, here := dir.Topics[topic]; here {
					dirs = append(dirs, dir.Dir)
				}
			}
			return dirs, err
		}
		from, err := at()
		if err != nil {
			return err
		}
		if len(from) != 1 {
			return fmt.Errorf("%s is in the log directories %q, want one", topic, from)
		}
		dirs := c[leader-1].Options.Dirs
		to := dirs[0]
		if to == from[0] {
			to = dirs[1]
		}
		accepted, err := admin.AlterBrokerReplicaLogDirs(ctx, leader, kadm.AlterReplicaLogDirsReq{to: partition})
		for _, p := range accepted[topic] {
			err = errors.Join(err, p.Err)
		}
		for err == nil && (len(from) != 1 || from[0] != to) {
			time.Sleep(10 * time.Millisecond)
			from, err = at()
		}
		return err
	})
}

// keepMoving moves a topic's partition from broker to broker until the returned function is called. That
// function fails if no move has ended.
func (c cluster) keepMoving(topic string) (stop func() error) {
	var ended atomic.Bool
	result := make(chan error, 1)
	go func() {
		for {
			if err := c.moveToNextBroker(topic); err != nil || ended.Load() {
				result <- err
				return
			}
		}
	}()
	return func() error {
		ended.Store(true)
		return <-result
	}
}
