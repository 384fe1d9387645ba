package integration

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/checkup"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// setInZooKeeper changes a topic's configuration as a Kafka broker with tiered storage would.
func setInZooKeeper(t *testing.T, b *simulator.Broker, topic string, values map[string]string) {
	t.Helper()
	configs, entity := b.Parts().ZK.Configs, zkmeta.TopicConfig(topic)
	if err := errors.Join(configs.Set(t.Context(), entity, values), configs.Notify(t.Context(), entity)); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Second) // in the bubble: until all parts have reacted
}

func TestOneBrokerHasNoTieredStorage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newTieredCluster(t, 1, 1, nil, nil)
		defer s.close()
		s.AddNode(nil)
		s.Nodes[1].Start()
		s.Within(simulator.StartLimit, "broker 2 runs", func() bool { return s.Runs(2) })
		c := s.Client()
		defer c.Close()
		simulator.CreateTopicOnBrokers(t, c, "events", "1", 1, 2)

		_, err := kadm.NewClient(c).CreateTopic(t.Context(), 1, 1, map[string]*string{"remote.storage.enable": new("true")}, "new")
		if !errors.Is(err, kerr.InvalidConfig) {
			t.Errorf("a new tiered topic got %v, want a refusal", err)
		}

		setInZooKeeper(t, s.Nodes[0].Broker(), "events", map[string]string{"remote.storage.enable": "true"})
		time.Sleep(time.Minute) // broker 2 leaves the ISR
		metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		found := checkup.Run(t.Context(), checkup.Cluster{Client: c, Metadata: metadata, Source: c, VisitLimit: time.Minute, Patience: time.Minute})
		if problems := fmt.Sprint(found.Problems()); !strings.Contains(problems, "Broker 2 has no tiered storage, so") {
			t.Errorf("doctor does not name the cause: %s", problems)
		}
	})
}

// The brokers of the next tests have tiered storage off.

func TestTieredTopicRefusesStart(t *testing.T) {
	for name, local := range map[string]bool{"with a log here": true, "on other brokers": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := simulator.NewHost()
				b := h.Start(t, map[string]string{"log.dirs": "/a"})
				topic := zkmeta.NewTopicAssignment(protocol.NewTopicID(), [][]int32{{2}})
				if err := b.Parts().ZK.Topics.Create(t.Context(), "archive", topic, map[string]string{"remote.storage.enable": " TRUE"}); err != nil {
					t.Fatal(err)
				}
				simulator.Stop(t, b)
				// Kafka has left a log whose first 1,000 records are in remote storage.
				const epochs, whole = "/a/archive-0/leader-epoch-checkpoint", "0\n1\n0 0\n"
				if local {
					err := errors.Join(h.Disk.MkdirAll("/a/archive-0", 0o755), vfs.WriteFile(h.Disk, epochs, []byte(whole), true),
						vfs.WriteFile(h.Disk, "/a/archive-0/00000000000000001000.log", nil, true))
					if err != nil {
						t.Fatal(err)
					}
				}

				b = h.Build(t, map[string]string{"log.dirs": "/a"})
				if err := b.Start(t.Context()); err == nil {
					t.Error("the broker starts")
					simulator.Stop(t, b)
				} else if !strings.Contains(err.Error(), "remote.storage.enable=true (archive), but this broker has tiered storage off: set gracchus.remote.url") {
					t.Errorf("the error does not name the topic and the setting: %v", err)
				}
				if data, err := vfs.ReadFile(h.Disk, epochs, 100); local && (err != nil || string(data) != whole) {
					t.Errorf("the leader epochs are %q, %v; want %q", data, err, whole)
				}
			})
		})
	}
}

func TestTieredTopicWhileRunning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := h.Start(t, map[string]string{"log.retention.check.interval.ms": "1000"})
		defer simulator.Stop(t, b)
		c := h.Client(t)
		defer c.Close()

		// A tiered topic arrives.
		topic := zkmeta.NewTopicAssignment(protocol.NewTopicID(), [][]int32{{1}})
		if err := b.Parts().ZK.Topics.Create(t.Context(), "new", topic, map[string]string{"remote.storage.enable": "true"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if _, here := b.Parts().Store.Log(protocol.TopicPartition{Topic: "new"}); here {
			t.Error("the broker has created a log of a tiered topic")
		}

		// A topic becomes tiered.
		simulator.CreateTopic(t, c, "old", 1, nil)
		simulator.Produce(t, c, "old", 1, "kept")
		setInZooKeeper(t, b, "old", map[string]string{"remote.storage.enable": "true", "retention.ms": "1000"})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		late := h.Client(t, kgo.DisableIdempotentWrite())
		defer late.Close()
		if late.ProduceSync(ctx, &kgo.Record{Topic: "old", Value: []byte("refused")}).FirstErr() == nil {
			t.Fatal("the broker has appended to a tiered topic")
		}
		if state, _ := b.Parts().View.Snapshot().Partition(protocol.TopicPartition{Topic: "old"}); state.Leader >= 0 {
			t.Errorf("the controller believes that broker %d leads", state.Leader)
		}

		// The log is as it was, although the retention time has passed.
		setInZooKeeper(t, b, "old", nil)
		if got := simulator.Consume(t, h, "old", 0, 1); !slices.Equal(got, []string{"kept"}) {
			t.Errorf("the topic has %q, want kept", got)
		}
	})
}
