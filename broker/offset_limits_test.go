package broker_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
)

// A record is neither acknowledged nor committed before the disk has it. In a topic that is not durable, the disk must have the offset limit.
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
		for durable, file := range map[string]string{"true": "gracchus-journal", "false": "gracchus-offset-limits"} {
			t.Run(c.name+", durable="+durable, func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) { hangSyncs(t, c.replicas, c.hangs, c.acks, durable, file) })
			})
		}
	}
}

func hangSyncs(t *testing.T, replicas []int32, hangs int32, acks kgo.Acks, durable, file string) {
	z := simulator.NewHostZooKeeper(t, simulator.NewHost())
	z.Start()
	defer z.Stop()
	hosts, brokers := map[int32]*simulator.Host{}, map[int32]*simulator.Broker{}
	for _, id := range replicas {
		hosts[id] = z.Host.Neighbour()
		properties := simulator.MemberProperties(int(id))
		properties["gracchus.durable"] = durable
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
		if strings.Contains(name, file) {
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

// If a second power failure took a committed gap, its offsets would be reported as records that are certainly lost.
func TestFollowersSyncAGap(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startGroupSite(t, 3)
		s.produce(0, 10)
		s.losePower()
		for _, n := range s.Nodes {
			log, _ := n.Broker().Parts().Store.Log(protocol.TopicPartition{Topic: "t"})
			poll.Until(t, "the gap is committed", func() bool { return log.HighWatermark() > 10 })
			synctest.Wait()
			if synced := log.Flusher.SyncedOffset(); synced != log.EndOffset() {
				t.Errorf("broker %d has synced up to %d, and its gap ends at %d", n.ID, synced, log.EndOffset())
			}
		}
	})
}
