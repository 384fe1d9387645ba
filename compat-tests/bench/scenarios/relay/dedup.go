package relay

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/noise"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/setup"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/timeout"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
)

const (
	fewIDs  = "a tenth of the ids"
	manyIDs = "all ids"
)

// bytesPerID is more than the memory that a record with an id takes in the page cache of three replicas and in two leaders.
const bytesPerID = 700

// These values are those of the partition's leader.
const (
	idsInWindow   = "ids in the window"
	heapPerID     = "live heap B/id"
	residentPerID = "resident B/id"
)

// DedupScenario fills the window of one partition with ids, and then kills its leader. Each turn has three new brokers.
func DedupScenario(b *runner.Bench) error {
	for i, cell := range []struct {
		name        string
		ids, rounds int
	}{{fewIDs, b.Scale.DedupIDs / 10, b.Scale.Rounds}, {manyIDs, b.Scale.DedupIDs, b.Scale.LongRounds}} {
		b.Progress.At(i, 2, cell.name)
		// Another build may lack the setting.
		rounds, err := b.Rounds(cell.name, cell.rounds, []runner.Turn{{Subject: results.Ours, Measure: func() (results.Values, error) {
			return dedupOnce(b, cell.ids)
		}}})
		if err != nil {
			return err
		}
		b.Add(results.Cell{Name: cell.name, Rounds: rounds})
	}
	return nil
}

func dedupOnce(b *runner.Bench, ids int) (results.Values, error) {
	c, err := b.StartCluster(results.Ours, fmt.Sprintf("zookeeper.session.timeout.ms=%d", b.Scale.Session.Milliseconds()),
		"metrics.listener=127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	defer c.Destroy()
	topics, err := createRelay(b, c, 1, map[string]string{"gracchus.relay.dedup.window.ms": "86400000"})
	if err != nil {
		return nil, err
	}
	id, err := leaderID(c.Addr(), topics.in)
	if err != nil {
		return nil, err
	}
	release, err := noise.BackFreeMemory(int64(ids)*bytesPerID + b.Scale.Spare)
	if err != nil {
		return nil, err
	}
	defer release()
	values, err := fillWindow(b, runner.Cluster{c[id-1]}, topics, ids)
	if err != nil {
		return nil, err
	}
	if err := c.AllInSync(topics.in); err != nil {
		return nil, err
	}
	c[id-1].Kill()
	rest := c.Without(id)
	if err := c.UntilLedByOthers(timeout.Failover, []string{topics.in}, id); err != nil {
		return nil, err
	}
	elected := time.Now()
	if err := c.UntilLedByOthers(timeout.Failover, topics.targets, id); err != nil {
		return nil, err
	}
	// The new leader must drop the oldest and the newest id, and forward a new one.
	if err := sendIDs(rest.Addr(), topics.in, 0, 1); err != nil {
		return nil, err
	}
	if err := sendIDs(rest.Addr(), topics.in, ids-1, ids+1); err != nil {
		return nil, err
	}
	if id, err = leaderID(rest.Addr(), topics.in); err != nil {
		return nil, err
	}
	if err := untilForwarded(c[id-1].Addr, topics, ids+1); err != nil {
		return nil, err
	}
	values[results.LeaderWorks] = time.Since(elected).Seconds()
	return values, nil
}

// fillWindow sends records with ids to the leader of a relay partition, and returns what they cost there.
func fillWindow(b *runner.Bench, only runner.Cluster, topics relayTopics, ids int) (results.Values, error) {
	leader := only[0]
	heapBefore, err := process.LiveHeap(leader)
	if err != nil {
		return nil, err
	}
	residentBefore := leader.Memory("VmRSS")
	cpu, err := only.Spent(func() error {
		if err := sendIDs(leader.Addr, topics.in, 0, ids); err != nil {
			return err
		}
		return untilForwarded(leader.Addr, topics, ids)
	})
	if err != nil {
		return nil, err
	}
	time.Sleep(2 * b.Scale.TimerDelay) // an idle leader drops its cache of records after a second
	resident := leader.Memory("VmRSS")
	heap, err := process.LiveHeap(leader)
	return results.Values{
		idsInWindow: float64(ids), results.CPUToAccept: cpu.Seconds(), heapPerID: (heap - heapBefore) / float64(ids),
		residentPerID: float64(resident-residentBefore) / float64(ids),
	}, err
}

// sendIDs sends a record without a value for each id from first up to end.
func sendIDs(addr, topic string, first, end int) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(workload.SmallBatch))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout.Admin)
	defer cancel()
	promise := kgo.AbortingFirstErrPromise(client)
	for i := first; i < end; i++ {
		client.Produce(ctx, &kgo.Record{Headers: []kgo.RecordHeader{numberHeader("relay.dedup.id", int64(i))}}, promise.Promise())
	}
	if err := client.Flush(ctx); err != nil {
		return err
	}
	return promise.Err()
}

// untilForwarded waits until the leader of a relay partition has read its log, and the target has want records. It fails
// if the target has more.
func untilForwarded(leader string, topics relayTopics, want int) error {
	if err := untilWaiting(leader, topics.in, 0); err != nil {
		return err
	}
	target := topics.targets[0]
	return setup.WithAdmin(leader, func(ctx context.Context, admin *kadm.Client) error {
		var got int64
		var err error
		poll.Within(timeout.Admin).Every(20 * time.Millisecond).Reaches(func() bool {
			var ends kadm.ListedOffsets
			ends, err = admin.ListEndOffsets(ctx, target)
			got = ends[target][0].Offset
			return err == nil && got >= int64(want)
		})
		if err != nil || got != int64(want) {
			return fmt.Errorf("%s has %d records, want %d; error %v", target, got, want, err)
		}
		return nil
	})
}
