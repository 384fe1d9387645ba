package broker_test

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
)

// askCoordinator asks the first broker of the client for the coordinator of a group.
func askCoordinator(t *testing.T, c *kgo.Client, id string) (node int32, err error) {
	t.Helper()
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.CoordinatorKeys = []string{id}
	resp, err := req.RequestWith(t.Context(), c.SeedBrokers()[0])
	if err != nil {
		t.Fatal(err)
	}
	found := resp.Coordinators[0]
	return found.NodeID, kerr.ErrorForCode(found.ErrorCode)
}

// findCoordinator retries until there is a coordinator, as clients do.
func findCoordinator(t *testing.T, c *kgo.Client, id string) int32 {
	t.Helper()
	var node int32
	poll.Within(10*time.Second).Every(100*time.Millisecond).UntilNil(t, id+" has a coordinator", func() (err error) {
		node, err = askCoordinator(t, c, id)
		if err != nil && !errors.Is(err, kerr.CoordinatorNotAvailable) {
			t.Fatalf("the coordinator of %s: error %v, want CoordinatorNotAvailable for a while", id, err)
		}
		return err
	})
	return node
}

// commitOffset commits an offset without a group member.
func commitOffset(b *simulator.Broker, id, topic string, offset int64) error {
	c := &group.Commit{Group: id, Generation: group.NoGeneration, Offsets: []group.CommitOffset{
		{Topic: topic, Offset: offset, LeaderEpoch: -1, CommitMS: group.NoTime, ExpireMS: group.NoExpiry},
	}}
	done := make(chan struct{})
	b.Parts().Coordinators.Groups.CommitOffsets(c, func() { close(done) })
	<-done
	return c.Offsets[0].Err
}

// expectOffset waits until a broker has loaded a group, and checks its committed offset, −1 for
// none.
func expectOffset(t *testing.T, b *simulator.Broker, id, topic string, want int64) {
	t.Helper()
	poll.UntilNil(t, "the broker has loaded "+id, func() error {
		found, err := b.Parts().Coordinators.Groups.FetchOffsets(nil, id, []protocol.TopicPartition{{Topic: topic}})
		if errors.Is(err, kerr.CoordinatorLoadInProgress) || errors.Is(err, kerr.NotCoordinator) {
			return err
		}
		if err != nil || found[0].Offset != want {
			t.Errorf("%s has committed %+v, error %v, want offset %d", id, found, err, want)
		}
		return nil
	})
}

// The first request for a coordinator creates __consumer_offsets, even if auto.create.topics.enable
// is false. Committed offsets survive a restart, and are deleted with their topic.
func TestOffsetsInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		properties := map[string]string{"auto.create.topics.enable": "false", "offsets.topic.num.partitions": "5", "offsets.topic.segment.bytes": "12345"}
		b := h.Start(t, properties)
		c := h.Client(t)
		if node, err := askCoordinator(t, c, "g"); node != 1 || err != nil {
			t.Fatalf("the first request finds the coordinator %d, error %v; want broker 1", node, err)
		}
		topic, _ := b.Parts().View.Snapshot().Topic(protocol.ConsumerOffsetsTopic)
		if n := len(topic.Partitions); n != 5 {
			t.Errorf("__consumer_offsets has %d partitions, want 5", n)
		}
		p, err := b.Parts().Replicas.Partition(protocol.TopicPartition{Topic: protocol.ConsumerOffsetsTopic, Partition: 1})
		if err != nil {
			t.Fatal(err)
		}
		log, err := p.Log()
		if err != nil {
			t.Fatal(err)
		}
		if cfg := log.Config(); !cfg.Compact || cfg.Delete || cfg.SegmentBytes != 12345 || cfg.CompressionType != "producer" {
			t.Errorf("__consumer_offsets has the configuration %+v, want compact with segment.bytes 12345", cfg)
		}

		simulator.CreateTopic(t, c, "t", 1, nil)
		simulator.CreateTopic(t, c, "u", 1, nil)
		for i, topic := range []string{"t", "u"} {
			if err := commitOffset(b, "g", topic, int64(40+i)); err != nil {
				t.Fatal(err)
			}
		}
		c.Close()
		simulator.Stop(t, b)
		b = h.Start(t, properties)
		expectOffset(t, b, "g", "t", 40)
		expectOffset(t, b, "g", "u", 41)

		c = h.Client(t)
		del := kmsg.NewPtrDeleteTopicsRequest()
		del.TimeoutMillis, del.TopicNames = 10_000, []string{"t"}
		name := kmsg.NewDeleteTopicsRequestTopic()
		name.Topic = kmsg.StringPtr("t")
		del.Topics = append(del.Topics, name)
		if resp, err := del.RequestWith(t.Context(), c); err != nil || resp.Topics[0].ErrorCode != 0 {
			t.Fatal(resp, err)
		}
		synctest.Wait() // the client may hear of it before the coordinator
		expectOffset(t, b, "g", "t", -1)
		expectOffset(t, b, "g", "u", 41)
		c.Close()
		simulator.Stop(t, b)
		b = h.Start(t, properties)
		expectOffset(t, b, "g", "t", -1)
		expectOffset(t, b, "g", "u", 41)
		simulator.Stop(t, b)
	})
}

// The leader of the group's partition coordinates it, and no other broker. The group moves with the
// leadership. The brokers have different values for the number of partitions to create.
func TestCoordinatorMovesInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := simulator.NewHostZooKeeper(t, simulator.NewHost())
		z.Start()
		defer z.Stop()
		hosts, brokers := map[int32]*simulator.Host{}, map[int32]*simulator.Broker{}
		start := func(id int32) {
			properties := simulator.MemberProperties(int(id))
			properties["offsets.topic.num.partitions"] = fmt.Sprint(10 + id)
			brokers[id] = hosts[id].Start(t, properties)
		}
		for id := int32(1); id <= 3; id++ {
			hosts[id] = z.Host.Neighbour()
			start(id)
		}
		ask := func(at int32) int32 {
			c := hosts[at].Client(t, kgo.SeedBrokers(simulator.MemberAddress(int(at))))
			defer c.Close()
			return findCoordinator(t, c, "g")
		}
		first := ask(2)
		for id := range brokers {
			if other := ask(id); other != first {
				t.Errorf("broker %d names %d as the coordinator, another broker %d", id, other, first)
			}
		}
		refused := func(id int32) {
			t.Helper()
			if err := commitOffset(brokers[id], "g", "t", 1); !errors.Is(err, kerr.NotCoordinator) {
				t.Errorf("a commit to broker %d, which is not the coordinator: error %v, want NotCoordinator", id, err)
			}
		}
		expectOffset(t, brokers[first], "g", "t", -1)
		if err := commitOffset(brokers[first], "g", "t", 7); err != nil {
			t.Fatal(err)
		}
		for id := range brokers {
			if id != first {
				refused(id)
			}
		}
		simulator.Stop(t, brokers[first])
		synctest.Wait() // the others hear of it after the one that has left
		second := ask(first%3 + 1)
		if second == first {
			t.Errorf("broker %d is still the coordinator after its stop", second)
		}
		expectOffset(t, brokers[second], "g", "t", 7)
		if err := commitOffset(brokers[second], "g", "t", 8); err != nil {
			t.Fatal(err)
		}
		start(first)
		if now := ask(first); now == second {
			refused(first)
		}
		for _, b := range brokers {
			simulator.Stop(t, b)
		}
	})
}

// A broker returns the lag of the groups that it coordinates, also in partitions that other brokers
// lead.
func TestLagsInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := simulator.NewHostZooKeeper(t, simulator.NewHost())
		z.Start()
		defer z.Stop()
		hosts, brokers := map[int32]*simulator.Host{}, map[int32]*simulator.Broker{}
		for id := int32(1); id <= 3; id++ {
			hosts[id] = z.Host.Neighbour()
			brokers[id] = hosts[id].Start(t, simulator.MemberProperties(int(id)))
		}
		synctest.Wait() // all have heard of the last one, and give it a partition
		c := hosts[1].Client(t, kgo.SeedBrokers(simulator.MemberAddress(1)))
		defer c.Close()
		simulator.CreateTopic(t, c, "t", 3, nil)
		simulator.Produce(t, c, "t", 3, "a", "b", "c", "d", "e")
		coordinator := findCoordinator(t, c, "g")
		expectOffset(t, brokers[coordinator], "g", "t", -1) // it has loaded
		commit := &group.Commit{Group: "g", Generation: group.NoGeneration}
		for p, offset := range []int64{5, 2, 9} {
			commit.Offsets = append(commit.Offsets, group.CommitOffset{
				Topic: "t", Partition: int32(p), Offset: offset, LeaderEpoch: -1, CommitMS: group.NoTime, ExpireMS: group.NoExpiry,
			})
		}
		done := make(chan struct{})
		brokers[coordinator].Parts().Coordinators.Groups.CommitOffsets(commit, func() { close(done) })
		<-done
		const lags = `
			kafka_consumergroup_current_offset{consumergroup="g",partition="0",topic="t"} 5
			kafka_consumergroup_current_offset{consumergroup="g",partition="1",topic="t"} 2
			kafka_consumergroup_current_offset{consumergroup="g",partition="2",topic="t"} 9
			kafka_consumergroup_lag{consumergroup="g",partition="0",topic="t"} 0
			kafka_consumergroup_lag{consumergroup="g",partition="1",topic="t"} 3
			kafka_consumergroup_lag{consumergroup="g",partition="2",topic="t"} 0
		`
		simulator.Scrape(t, brokers[coordinator]).Expect(t, lags+"gracchus_consumergroup_lags_stale 0")
		for id, b := range brokers {
			if id != coordinator && simulator.Scrape(t, b).Sum(`kafka_consumergroup_.*`) > 0 {
				t.Errorf("broker %d reports the lag of a group that it does not coordinate", id)
			}
		}
		// If a leader is gone, the lag in its partition keeps its last value, and counts as stale.
		gone := coordinator%3 + 1
		simulator.Stop(t, brokers[gone])
		synctest.Wait()
		simulator.Scrape(t, brokers[coordinator]).Expect(t, lags+"gracchus_consumergroup_lags_stale 1")
		for id, b := range brokers {
			if id != gone {
				simulator.Stop(t, b)
			}
		}
	})
}

// By default __consumer_offsets needs three brokers. If there are fewer, the broker's log explains
// why there is no coordinator.
func TestTooFewBrokersForOffsetsInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := simulator.NewHostZooKeeper(t, simulator.NewHost())
		z.Start()
		defer z.Stop()
		h := z.Host.Neighbour()
		properties := simulator.MemberProperties(1)
		properties["log.dirs"] = "/a"
		settings, report, err := config.Parse(properties)
		if err != nil || len(report.Assumed) > 0 {
			t.Fatal(report, err)
		}
		var log simulator.Log
		env := h.Env()
		env.Logger = slog.New(slog.NewTextHandler(&log, nil))
		b, err := broker.New(settings, env)
		if err != nil {
			t.Fatal(err)
		}
		if err := b.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		defer simulator.Stop(t, b)
		c := h.Client(t, kgo.SeedBrokers(simulator.MemberAddress(1)))
		defer c.Close()
		for range 3 {
			if _, err := askCoordinator(t, c, "g"); !errors.Is(err, kerr.CoordinatorNotAvailable) {
				t.Errorf("the coordinator with too few brokers: error %v, want CoordinatorNotAvailable", err)
			}
		}
		if !log.Contains("topic=__consumer_offsets") || !log.Contains("Replication factor: 3 larger than available brokers: 1.") {
			t.Error("the log does not say why __consumer_offsets was not created")
		}
		for id := 2; id <= 3; id++ {
			other := z.Host.Neighbour().Start(t, simulator.MemberProperties(id))
			defer simulator.Stop(t, other)
		}
		findCoordinator(t, c, "g")
	})
}

// A broker can stop while group members wait for each other.
func TestStopsWithParkedMembersInBubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		b := h.Start(t, nil)
		c := h.Client(t)
		findCoordinator(t, c, "g")
		c.Close()
		expectOffset(t, b, "g", "t", -1)
		joined := make(chan group.JoinResult, 1)
		b.Parts().Coordinators.Groups.Join(&group.JoinRequest{
			Group: "g", SessionTimeout: 10 * time.Second, RebalanceTimeout: time.Hour, ProtocolType: "consumer",
			Protocols: []group.Protocol{{Name: "range"}},
		}, func(r group.JoinResult) { joined <- r })
		began := time.Now()
		simulator.Stop(t, b)
		if took := time.Since(began); took > time.Second {
			t.Errorf("the stop took %v, want at most 1s", took)
		}
		if r := <-joined; !errors.Is(r.Err, kerr.NotCoordinator) {
			t.Errorf("the waiting member got %v, want NotCoordinator", r.Err)
		}
		if _, err := b.Parts().Coordinators.Groups.FetchOffsets(nil, "g", nil); !errors.Is(err, kerr.CoordinatorNotAvailable) {
			t.Errorf("offsets after the stop: error %v, want CoordinatorNotAvailable", err)
		}
	})
}
