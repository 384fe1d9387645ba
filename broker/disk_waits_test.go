package broker_test

import (
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/journal"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// A record is neither acknowledged nor committed before the disk has it.
func TestRecordsWaitForTheDisk(t *testing.T) {
	for _, c := range []struct {
		name     string
		replicas []int32
		hangs    int32 // the broker whose disk hangs; broker 1 leads
		acks     kgo.Acks
	}{
		{"one replica, acks=1", []int32{1}, 1, kgo.LeaderAck()},
		{"one replica, acks=all", []int32{1}, 1, kgo.AllISRAcks()},
		{"leader, acks=1", []int32{1, 2}, 1, kgo.LeaderAck()},
		{"leader, acks=all", []int32{1, 2}, 1, kgo.AllISRAcks()},
		{"follower", []int32{1, 2}, 2, kgo.AllISRAcks()},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { hangSyncs(t, c.replicas, c.hangs, c.acks) })
		})
	}
}

func hangSyncs(t *testing.T, replicas []int32, hangs int32, acks kgo.Acks) {
	z := simulator.NewHostZooKeeper(t, simulator.NewHost())
	z.Start()
	defer z.Stop()
	hosts, brokers := map[int32]*simulator.Host{}, map[int32]*simulator.Broker{}
	for _, id := range replicas {
		hosts[id] = z.Host.Neighbour()
		properties := simulator.MemberProperties(int(id))
		properties["gracchus.durable"] = "true"
		brokers[id] = hosts[id].Start(t, properties)
		defer simulator.Stop(t, brokers[id])
	}
	time.Sleep(time.Second) // the brokers know each other
	client := z.Host.Client(t, kgo.SeedBrokers(simulator.MemberAddress(1)), kgo.RequiredAcks(acks), kgo.DisableIdempotentWrite())
	defer client.Close()
	simulator.CreateTopicOnBrokers(t, client, "t", "1", replicas...)
	time.Sleep(time.Second) // they have their roles

	resume := make(chan struct{})
	hang := func(name string) {
		if strings.Contains(name, journal.FileName) {
			<-resume
		}
	}
	hosts[hangs].OnSync.Store(&hang)
	result := make(chan error, 1)
	client.Produce(t.Context(), &kgo.Record{Topic: "t"}, func(_ *kgo.Record, err error) { result <- err })
	time.Sleep(time.Second)
	tp := protocol.TopicPartition{Topic: "t"}
	leader, _ := brokers[1].Parts().Store.Log(tp)
	hanging, _ := brokers[hangs].Parts().Store.Log(tp)
	if hanging.EndOffset() != 1 || len(result) > 0 || leader.HighWatermark() != 0 {
		t.Errorf("while the disk hangs: %d records, %d responses, high watermark %d; want 1, 0 and 0",
			hanging.EndOffset(), len(result), leader.HighWatermark())
	}
	close(resume)
	time.Sleep(time.Millisecond)
	if len(result) != 1 || <-result != nil || leader.HighWatermark() != 1 {
		t.Errorf("afterwards the produce has not succeeded, or the high watermark %d is not 1", leader.HighWatermark())
	}
}

func TestFollowerSyncsOnceForAResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions, rounds = 50, 10
		c := simulator.Start(t, simulator.Brokers(2))
		wire := c.NewWire()
		defer wire.Close()
		if err := simulator.CreateAssignedTopic(wire, "t", slices.Repeat([][]int32{{1, 2}}, partitions), nil); err != nil {
			t.Fatal(err)
		}
		var syncs atomic.Int64
		c.Nodes[1].BeforeCall = func(_ *vfstest.Mem, call vfstest.Call) {
			if call.Op == vfstest.OpSync && strings.HasSuffix(call.Name, journal.FileName) {
				syncs.Add(1)
			}
			runtime.Gosched() // the journal gets every chance to begin early
		}
		c.StopBroker(2)
		c.StartBroker(2)
		client := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ManualFlushing())
		produceToAll := func() {
			for p := range int32(partitions) {
				client.Produce(t.Context(), &kgo.Record{Topic: "t", Partition: p}, nil)
			}
			time.Sleep(time.Second)
			if err := client.Flush(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		for range 2 * rounds { // the journal grows
			produceToAll()
		}
		syncs.Store(0)
		for range rounds {
			produceToAll()
		}
		if got := syncs.Load(); got < rounds || got >= 2*rounds {
			t.Errorf("the follower has synced %d times for %d requests", got, rounds)
		}
	})
}
