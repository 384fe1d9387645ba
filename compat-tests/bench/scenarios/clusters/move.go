package clusters

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/noise"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
)

const MoveLatencyName = "cluster-move-latency"

const (
	betweenBrokers  = "between brokers"
	betweenDisks    = "between disks, until synced"
	duringMoves     = "a producer meanwhile"
	p99WithoutMoves = "p99 ms without moves"
)

// MoveScenario moves a partition with data between brokers, and between two log directories of a broker.
// Nothing limits the speed of the moves.
func MoveScenario(b *runner.Bench) error {
	topic, bytes, err := startMovable(b)
	if err != nil {
		return err
	}
	// Gracchus syncs the future log before it deletes the old one, and Kafka does not. So both count until the future log is on
	// the disk.
	toOtherDisk := func(c runner.Cluster, topic string) error {
		return errors.Join(moveToOtherDisk(c, topic), runner.WriteBack(b))
	}
	for i, cell := range []struct {
		name string
		move func(runner.Cluster, string) error
	}{{betweenBrokers, moveToNextBroker}, {betweenDisks, toOtherDisk}} {
		b.Progress.At(i, 2, cell.name)
		if err := runner.WarmForEvent(b, b.Brokers...); err != nil {
			return err
		}
		turns := b.Turns(func(c runner.Cluster) (results.Values, error) {
			return moveOnce(b, c, bytes, func() error { return cell.move(c, topic) })
		})
		if err := b.Measure(cell.name, results.RareEvent, b.Scale.Rounds, turns); err != nil {
			return err
		}
	}
	return nil
}

func moveOnce(b *runner.Bench, c runner.Cluster, bytes int64, move func() error) (results.Values, error) {
	if err := runner.WriteBack(b); err != nil {
		return nil, err
	}
	release, err := noise.BackFreeMemory(bytes)
	if err != nil {
		return nil, err
	}
	defer release()
	begin := time.Now()
	cpu, err := c.Spent(move)
	return results.Values{results.CPUPerGB: cpu.Seconds() * results.GB / float64(bytes),
		results.Rate: float64(bytes) / 1e6 / time.Since(begin).Seconds()}, err
}

// MoveLatencyScenario measures the latency of a producer with and without moves of another partition. All
// files are in memory: while a virtual machine writes much to its disk, the host may stop it for some
// hundredths of a second again and again.
func MoveLatencyScenario(b *runner.Bench) error {
	b.InMemory = true
	topic, _, err := startMovable(b)
	if err != nil {
		return err
	}
	b.Progress.At(0, 1, duringMoves)
	if err := runner.WarmForEvent(b, b.Brokers...); err != nil {
		return err
	}
	rounds, err := b.Rounds(duringMoves, b.Scale.Rounds, b.Turns(func(c runner.Cluster) (results.Values, error) {
		usual, err := workload.LatencyOnce(b, c, clusterLatencyRate)
		if err != nil {
			return nil, err
		}
		stop := keepMoving(c, topic)
		busy, err := workload.LatencyOnce(b, c, clusterLatencyRate)
		return results.Values{p99WithoutMoves: usual[results.P99], results.P99: busy[results.P99]}, errors.Join(err, stop())
	}))
	if err != nil {
		return err
	}
	b.Add(results.Cell{Name: duringMoves, Kind: results.RareEvent, Rounds: rounds})
	return nil
}

// startMovable starts the clusters, and writes bytes to a topic with one partition and one replica.
func startMovable(b *runner.Bench) (topic string, bytes int64, err error) {
	for _, subject := range b.Brokers {
		if _, err := b.StartClusterOn(subject, 2); err != nil {
			return "", 0, fmt.Errorf("three brokers, %s: %w", subject, err)
		}
	}
	topic = b.Topic()
	l := workload.Records{Record: 1 << 10, Batch: 1 << 20, Codec: "none", Acks: "all", Bytes: b.Scale.LargeBatches}
	for _, subject := range b.Brokers {
		b.Progress.Say("producing what moves: " + subject)
		addr := b.Running[subject].Addr()
		if err := createUnreplicated(addr, 1, topic); err != nil {
			return "", 0, err
		}
		if _, err := workload.Produce(addr, topic, l, b.Payload.Values(l.Record)); err != nil {
			return "", 0, err
		}
	}
	return topic, l.Bytes, nil
}

// moveToNextBroker moves the only replica of a topic's partition.
func moveToNextBroker(c runner.Cluster, topic string) error {
	return setup.WithAdmin(c.Addr(), func(ctx context.Context, admin *kadm.Client) error {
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
func moveToOtherDisk(c runner.Cluster, topic string) error {
	return setup.WithAdmin(c.Addr(), func(ctx context.Context, admin *kadm.Client) error {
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
func keepMoving(c runner.Cluster, topic string) (stop func() error) {
	var ended atomic.Bool
	result := make(chan error, 1)
	go func() {
		for {
			if err := moveToNextBroker(c, topic); err != nil || ended.Load() {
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
