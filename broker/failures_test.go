package broker_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/broker/internal/zookeeper"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/inproc"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// leaders returns the leader of each partition of a topic.
func leaders(t *testing.T, c *kgo.Client, topic string) map[int32]int32 {
	t.Helper()
	req := kmsg.NewPtrMetadataRequest()
	named := kmsg.NewMetadataRequestTopic()
	named.Topic = &topic
	req.Topics = append(req.Topics, named)
	resp, err := req.RequestWith(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	all := map[int32]int32{}
	for _, p := range resp.Topics[0].Partitions {
		if (p.Leader < 0) != (p.ErrorCode == kerr.LeaderNotAvailable.Code) || (p.Leader < 0) != (len(p.OfflineReplicas) == 1) {
			t.Errorf("partition %d: leader %d, error %v, offline replicas %v; want all three or none", p.Partition, p.Leader, kerr.ErrorForCode(p.ErrorCode), p.OfflineReplicas)
		}
		all[p.Partition] = p.Leader
	}
	return all
}

// When one of two log directories fails, clients learn that its partitions have no leader, and
// continue with the others.
func TestFailedDirectoryInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := h.Start(t, nil)
		defer simulator.Stop(t, b)
		c := h.Client(t, kgo.RecordDeliveryTimeout(time.Second), kgo.ProducerBatchMaxBytes(1000))
		defer c.Close()
		const partitions = 4
		simulator.CreateTopic(t, c, "t", partitions, nil)
		simulator.Produce(t, c, "t", partitions, "before")

		// The disk fails while a client writes, after the embedded ZooKeeper's own.
		bad := "/b"
		h.BadDisk.Store(&bad)
		var lost []int32
		for p := range int32(partitions) {
			if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Partition: p, Value: []byte("after")}).FirstErr(); err != nil {
				lost = append(lost, p)
			}
		}
		if len(lost) == 0 || len(lost) == partitions {
			t.Fatalf("partitions %v of %d failed; want some", lost, partitions)
		}
		time.Sleep(5 * time.Second)
		for p, leader := range leaders(t, c, "t") {
			want := int32(1)
			for _, l := range lost {
				if l == p {
					want = -1
				}
			}
			if leader != want {
				t.Errorf("partition %d: clients are told leader %d, want %d (lost: %v)", p, leader, want, lost)
			}
		}
		// The other partitions are available, and new ones are created in the remaining directory.
		for p := range int32(partitions) {
			if !slices.Contains(lost, p) {
				if got := simulator.Consume(t, h, "t", p, 2); !slices.Equal(got, []string{"before", "after"}) {
					t.Errorf("partition %d has %q, want before and after", p, got)
				}
			}
		}
		simulator.CreateTopic(t, c, "new", partitions, nil)
		simulator.Produce(t, c, "new", partitions, "a record")
		for p := range int32(partitions) {
			simulator.Consume(t, h, "new", p, 1)
		}
	})
}

// A client can fetch from more partitions than the process may have open files.
func TestFetchFromManyPartitionsInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		const partitions, cached = 400, 20
		b := h.Start(t, map[string]string{"gracchus.log.max.open.files": fmt.Sprint(cached)})
		defer simulator.Stop(t, b)
		offsets := map[int32]kgo.Offset{}
		for p := range int32(partitions) {
			offsets[p] = kgo.NewOffset().At(0)
		}
		c := h.Client(t, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": offsets}))
		defer c.Close()
		simulator.CreateTopic(t, c, "t", partitions, nil)
		simulator.Produce(t, c, "t", partitions, "a record")
		h.MostOpen.Store(0)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		seen := 0
		for seen < partitions {
			fetches := c.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				t.Fatal(err)
			}
			seen += fetches.NumRecords()
		}
		// The files of one response, and some for other purposes.
		if most := h.MostOpen.Load(); most > cached+64+30 {
			t.Errorf("%d files were open, want at most %d", most, cached+64+30)
		}
	})
}

// A broker stops cleanly and in time even if ZooKeeper does not respond.
func TestStopWithoutZooKeeperInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		zk, err := zkserver.New(zkserver.Config{MaxSessionTimeout: time.Minute}, h.Store)
		if err != nil {
			t.Fatal(err)
		}
		if err := zk.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		l := inproc.Listen("zookeeper")
		go zk.Serve(l)
		settings, _, err := config.Parse(map[string]string{
			"broker.id": "1", "listeners": "PLAINTEXT://" + simulator.HostAddress, "log.dirs": "/a", "zookeeper.connect": "zookeeper:2181"})
		if err != nil {
			t.Fatal(err)
		}
		env := h.Env()
		env.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			if address == "zookeeper:2181" {
				return l.Dial(ctx)
			}
			return h.Dial(ctx, address)
		}
		b, err := broker.New(settings, env)
		if err != nil {
			t.Fatal(err)
		}
		if err := b.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := zk.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		simulator.Stop(t, b)
		if took := time.Since(began); took > 15*time.Second {
			t.Errorf("the stop took %v, want at most 15s", took)
		}
		if _, err := h.Disk.Stat("/a/.kafka_cleanshutdown"); err != nil {
			t.Error(err)
		}
		if _, err := h.Disk.Stat("/a/" + zookeeper.SessionFile); err != nil {
			t.Errorf("the session's secret, which the next start needs: %v", err)
		}
	})
}
