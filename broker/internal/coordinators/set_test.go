package coordinators

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/broker/internal/sizing"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/replica"
)

func settings(t *testing.T) *config.Broker {
	t.Helper()
	s, _, err := config.Parse(map[string]string{
		"zookeeper.connect":            "zookeeper:2181",
		"offsets.topic.num.partitions": "5", "offsets.topic.replication.factor": "4", "offsets.topic.segment.bytes": "1000",
		"transaction.state.log.num.partitions": "2", "transaction.state.log.min.isr": "1",
	})
	if err != nil {
		t.Fatal(err)
	}
	return s.Broker()
}

// The internal topics are created as Kafka creates them.
func TestInternalTopics(t *testing.T) {
	cfg := settings(t)
	for name, want := range map[string]topics.Internal{
		"__consumer_offsets": {Partitions: 5, ReplicationFactor: 4, Configs: map[string]string{"cleanup.policy": "compact", "compression.type": "producer", "segment.bytes": "1000"}},
		"__transaction_state": {Partitions: 2, ReplicationFactor: 3, Configs: map[string]string{
			"cleanup.policy": "compact", "compression.type": "uncompressed", "segment.bytes": "104857600", "min.insync.replicas": "1", "unclean.leader.election.enable": "false",
		}},
		"__share_group_state": {Partitions: 50, ReplicationFactor: 3, Configs: map[string]string{
			"cleanup.policy": "delete", "compression.type": "producer", "segment.bytes": "104857600", "min.insync.replicas": "2", "retention.ms": "-1", "retention.bytes": "-1",
			"unclean.leader.election.enable": "false",
		}},
		"__mine": {},
		"":       {},
	} {
		got, ok := InternalTopic(cfg, name)
		if got.Partitions != want.Partitions || got.ReplicationFactor != want.ReplicationFactor || !maps.Equal(got.Configs, want.Configs) {
			t.Errorf("%q is created as %+v, want %+v", name, got, want)
		}
		if internal := want.Configs != nil; ok != internal || IsInternalTopic(name) != internal || slices.Contains(InternalTopics(), name) != internal {
			t.Errorf("the functions do not all say that %q is internal: %v", name, internal)
		}
	}
}

// third is another coordinator. It notes what it is told.
type third struct {
	coordinator.Service
	startErr error
	calls    []string
}

func (c *third) note(args ...any)                             { c.calls = append(c.calls, fmt.Sprint(args...)) }
func (c *third) Start(context.Context) error                  { c.note("start"); return c.startErr }
func (c *third) Stop()                                        { c.note("stop") }
func (c *third) RoleChanged(e coordinator.RoleChange)         { c.note("role ", e) }
func (c *third) MetadataChanged(e coordinator.MetadataChange) { c.note("created ", e.Created) }
func (c *third) MarkerWritten(n int32, _ coordinator.Marker)  { c.note("marker ", n) }

// withThird returns a set in which c is registered after the real coordinators.
func withThird(t *testing.T, c *third) *Set {
	t.Helper()
	before := kinds
	t.Cleanup(func() { kinds = before })
	kinds = append(slices.Clip(kinds), Kind{
		Topic: "__third", KeyType: 9,
		topic: func(*config.Broker) topics.Internal { return topics.Internal{Partitions: 7} },
		build: func(*Set, Deps, coordinator.Log, *slog.Logger) (coordinator.Service, error) { return c, nil },
	})
	s, err := New(Deps{
		Config: settings(t), Sizes: sizing.Of(1<<30, 2), Replicas: &replica.Replicas{}, View: cluster.NewView(), Peers: &peer.Pool{},
		PartitionsOf:   func(context.Context, string) (int32, error) { return 0, nil },
		TopicIDs:       func(context.Context) (map[protocol.TopicID]bool, error) { return nil, nil },
		NextProducerID: func(context.Context) (int64, error) { return 0, nil },
		Logger:         func(string) *slog.Logger { return nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// One entry in kinds is all that another coordinator needs.
func TestOneEntryRegistersACoordinator(t *testing.T) {
	c := &third{}
	s := withThird(t, c)
	if internal, _ := InternalTopic(settings(t), "__third"); internal.Partitions != 7 || !IsInternalTopic("__third") {
		t.Errorf("its topic is created as %+v, and is internal: %v", internal, IsInternalTopic("__third"))
	}
	if found, ok := s.ByKeyType(9); !ok || found.Service != c {
		t.Errorf("key type 9 finds %+v", found)
	}
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	own, other := protocol.TopicPartition{Topic: "__third", Partition: 3}, protocol.TopicPartition{Topic: "t"}
	s.roleChanged(replica.RoleEvent{Partition: other, Role: replica.Leader})
	s.roleChanged(replica.RoleEvent{Partition: own, Role: replica.Leader, Epoch: 4})
	s.roleChanged(replica.RoleEvent{Partition: own, Role: replica.None, Epoch: 4, Cause: replica.FailedDirectory})
	s.roleChanged(replica.RoleEvent{Partition: own, Role: replica.None, Epoch: 4, Cause: replica.Deleted})
	s.MetadataChanged(coordinator.MetadataChange{Created: []string{"t"}})
	s.MarkerWritten(other, coordinator.Marker{})
	s.MarkerWritten(own, coordinator.Marker{})
	if err := s.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	want := []string{"start", "role {__third-3 4 true false}", "role {__third-3 4 false false}", "role {__third-3 4 false true}", "created [t]", "marker 3", "stop"}
	if !slices.Equal(c.calls, want) {
		t.Errorf("calls %q, want %q", c.calls, want)
	}
}

func TestFailedStartStopsTheOthers(t *testing.T) {
	c := &third{startErr: errors.New("no ZooKeeper")}
	s := withThird(t, c)
	if err := s.Start(t.Context()); !errors.Is(err, c.startErr) {
		t.Errorf("error %v, want %v", err, c.startErr)
	}
	if _, err := s.Groups.List(); err == nil || slices.Contains(c.calls, "stop") {
		t.Errorf("the group coordinator lists groups with error %v, and the third one got %q; want only the first stopped", err, c.calls)
	}
}
