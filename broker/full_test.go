package broker_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol"
)

// On a full disk, clients get KAFKA_STORAGE_ERROR for their records, and all other requests work.
// The broker can stop and start. When there is space again, the same client continues, also with a
// topic that was created without space.
func TestFullDiskInBubble(t *testing.T) {
	for _, reserve := range []string{"0", "1048576"} {
		synctest.Test(t, func(t *testing.T) {
			h := simulator.NewHost()
			properties := map[string]string{"log.dirs": "/a", "gracchus.log.reserve.bytes": reserve}
			b := h.Start(t, properties)
			c := h.Client(t, kgo.RecordRetries(0), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()))
			defer func() { c.Close() }()
			simulator.CreateTopic(t, c, "t", 1, nil)
			simulator.CreateTopic(t, c, "doomed", 1, map[string]string{"file.delete.delay.ms": "3600000"})
			big := strings.Repeat("v", 100_000)
			for range 30 {
				simulator.Produce(t, c, "doomed", 1, big)
			}
			h.Disk.SetCapacity(h.Disk.Used() + 500_000)
			acknowledged := 0
			var err error
			for range 20 {
				if err = c.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte(big)}).FirstErr(); err != nil {
					break
				}
				acknowledged++
			}
			if !errors.Is(err, kerr.KafkaStorageError) || acknowledged == 0 {
				t.Fatalf("reserve %s: error %v after %d records, want KafkaStorageError after some", reserve, err, acknowledged)
			}
			h.Disk.SetCapacity(h.Disk.Used())
			simulator.Consume(t, h, "t", 0, acknowledged)
			if leader := leaders(t, c, "t")[0]; leader != 1 {
				t.Errorf("reserve %s: with a full disk clients get leader %d, want 1", reserve, leader)
			}
			if reserve != "0" {
				simulator.Stop(t, b)
				b = h.Start(t, properties)
				simulator.Consume(t, h, "t", 0, acknowledged)
			}
			tryCreateTopic(t, c, "late")
			simulator.DeleteTopic(t, c, "doomed")
			time.Sleep(5 * time.Second)
			for _, topic := range []string{"t", "late"} {
				if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("after")}).FirstErr(); err != nil {
					t.Errorf("reserve %s: produce to %s after room was made: %v", reserve, topic, err)
				}
			}
			if got := simulator.Consume(t, h, "t", 0, acknowledged+1); !slices.Equal(got[acknowledged:], []string{"after"}) {
				t.Errorf("reserve %s: t has %d records, want %d with after as the last", reserve, len(got), acknowledged+1)
			}
			simulator.Stop(t, b)
		})
	}
}

// If there is no space for the embedded ZooKeeper's store, changes of the cluster fail and records
// are still accepted. When there is space again, changes work without a restart.
func TestFullZooKeeperInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := h.Start(t, nil)
		defer simulator.Stop(t, b)
		c := h.Client(t)
		defer c.Close()
		simulator.CreateTopic(t, c, "t", 2, nil)
		simulator.Produce(t, c, "t", 2, "one")
		h.StoreFull.Store(true)
		for i := range 3 {
			if err := tryCreateTopic(t, c, fmt.Sprint("refused", i)); err == nil {
				t.Error("a topic was created although ZooKeeper's disk is full")
			}
			time.Sleep(time.Minute) // several times what a session lives
			simulator.Produce(t, c, "t", 2, "two")
		}
		select {
		case err := <-b.Failed():
			t.Fatalf("the broker failed because ZooKeeper's disk is full: %v", err)
		default:
		}
		h.StoreFull.Store(false)
		time.Sleep(5 * time.Second)
		simulator.CreateTopic(t, c, "new", 2, nil)
		simulator.Produce(t, c, "new", 2, "three")
		for p := range int32(2) {
			simulator.Consume(t, h, "t", p, 4)
		}
	})
}

func tryCreateTopic(t *testing.T, c *kgo.Client, name string) error {
	t.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis = 3_000
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, 1, 1
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

// After a power failure, a partition needs a gap before it serves. The reserve of a full disk is enough for that.
func TestPowerFailureWithAFullDisk(t *testing.T) {
	for seed := range uint64(4) {
		synctest.Test(t, func(t *testing.T) {
			h := simulator.NewHost()
			properties := map[string]string{"log.dirs": "/a", "gracchus.log.reserve.bytes": "1048576"}
			b := h.Start(t, properties)
			c := h.Client(t, kgo.RecordRetries(0), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DisableIdempotentWrite())
			simulator.CreateTopic(t, c, "t", 1, notDurable)
			simulator.CreateTopic(t, c, "doomed", 1, map[string]string{"flush.messages": "1"})
			simulator.Produce(t, c, "t", 1, "before")
			log, _ := b.Parts().Store.Log(protocol.TopicPartition{Topic: "t"})
			if err := log.Flusher.Sync(1); err != nil {
				t.Fatal(err)
			}
			capacity := h.Disk.Used() + 3_000_000
			h.Disk.SetCapacity(capacity)
			var err error
			for err == nil {
				err = c.ProduceSync(t.Context(), &kgo.Record{Topic: "doomed", Value: make([]byte, 100_000)}).FirstErr()
			}
			if !errors.Is(err, kerr.KafkaStorageError) {
				t.Fatal(err)
			}
			h = h.AfterPowerLoss(t, rand.New(rand.NewPCG(seed, 1)))
			c.Close()
			simulator.Stop(t, b)

			h.Disk.SetCapacity(capacity)
			b = h.Start(t, properties)
			defer simulator.Stop(t, b)
			c = h.Client(t)
			defer c.Close()
			simulator.Consume(t, h, "t", 0, 1)
			simulator.DeleteTopic(t, c, "doomed")
			time.Sleep(5 * time.Second)
			after := &kgo.Record{Topic: "t", Value: []byte("after")}
			if err := c.ProduceSync(t.Context(), after).FirstErr(); err != nil || after.Offset < 10_000 {
				t.Errorf("the next record has the offset %d and the error %v", after.Offset, err)
			}
		})
	}
}
