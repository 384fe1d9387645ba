package topics_test

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
	"github.com/twmb/franz-go/pkg/kerr"
)

// withTestCluster runs a test with a cluster in a synctest bubble.
func withTestCluster(t *testing.T, settings map[string]string, test func(t *testing.T, l *testCluster)) {
	synctest.Test(t, func(t *testing.T) {
		l, stop := newTestCluster(t, zkserver.NewMemStore(), settings)
		defer stop()
		test(t, l)
	})
}

func TestCreateWaitsUntilThereAreLeaders(t *testing.T) {
	withTestCluster(t, nil, func(t *testing.T, l *testCluster) {
		requests := []topics.CreateRequest{
			{Name: "a", Partitions: 3, ReplicationFactor: 1},
			{Name: "bad name", Partitions: 1, ReplicationFactor: 1},
			{Name: "b", Partitions: -1, ReplicationFactor: -1},
		}
		results := l.topics.Create(l.ctx, requests, time.Minute, false)
		if results[0].Err != nil || !errors.Is(results[1].Err, kerr.InvalidTopicException) || results[2].Err != nil {
			t.Fatalf("results %v, want InvalidTopicException only for the second topic", results)
		}
		s := l.view.Snapshot()
		for _, r := range []topics.CreateResult{results[0], results[2]} {
			topic, ok := s.Topic(r.Name)
			if !ok || topic.ID != r.ID || r.ID.IsZero() || len(topic.Partitions) != int(r.Partitions) || r.ReplicationFactor != 1 {
				t.Errorf("result %v, topic %v; want the same id and partitions", r, topic)
			}
		}
	})
}

func TestCreateInTime(t *testing.T) {
	withTestCluster(t, nil, func(t *testing.T, l *testCluster) {
		l.brokers.setDeaf(true)
		start := time.Now()
		r := l.topics.Create(l.ctx, []topics.CreateRequest{{Name: "late", Partitions: 1, ReplicationFactor: 1}}, 3*time.Second, false)[0]
		if !errors.Is(r.Err, kerr.RequestTimedOut) || r.Err.Error() != kerr.RequestTimedOut.Error() {
			t.Errorf("error %v, want RequestTimedOut without a further text", r.Err)
		}
		if took := time.Since(start); took != 3*time.Second {
			t.Errorf("the creation took %v, want 3s", took)
		}
		l.brokers.setDeaf(false)
		// With timeout 0 Kafka does not wait, and returns a timeout error.
		r = l.topics.Create(l.ctx, []topics.CreateRequest{{Name: "now", Partitions: 1, ReplicationFactor: 1}}, 0, false)[0]
		if !errors.Is(r.Err, kerr.RequestTimedOut) {
			t.Errorf("error %v, want RequestTimedOut", r.Err)
		}
		time.Sleep(time.Second)
		for _, name := range []string{"late", "now"} {
			if _, ok := l.view.Snapshot().Topic(name); !ok {
				t.Errorf("topic %s was not created in the background", name)
			}
		}
	})
}

func TestOneOfManyCreatesWins(t *testing.T) {
	withTestCluster(t, nil, func(t *testing.T, l *testCluster) {
		var mu sync.Mutex
		var ids []protocol.TopicID
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() {
				r := l.topics.Create(l.ctx, []topics.CreateRequest{{Name: "one", Partitions: 1, ReplicationFactor: 1}}, time.Minute, false)[0]
				mu.Lock()
				defer mu.Unlock()
				switch {
				case r.Err == nil:
					ids = append(ids, r.ID)
				case !errors.Is(r.Err, kerr.TopicAlreadyExists):
					t.Error(r.Err)
				}
			})
		}
		wg.Wait()
		topic, _ := l.view.Snapshot().Topic("one")
		if len(ids) != 1 || ids[0] != topic.ID {
			t.Errorf("%d requests succeeded, with ids %v; want one with the topic's id %v", len(ids), ids, topic.ID)
		}
	})
}

func TestAutoCreate(t *testing.T) {
	settings := map[string]string{
		"num.partitions": "3", "offsets.topic.num.partitions": "5", "offsets.topic.replication.factor": "1",
	}
	withTestCluster(t, settings, func(t *testing.T, l *testCluster) {
		tests := []struct {
			name       string
			partitions int
			configs    map[string]string
		}{
			{"plain", 3, map[string]string{}},
			{"__own", 5, map[string]string{"cleanup.policy": "compact", "segment.bytes": "1000"}},
		}
		for _, test := range tests {
			if err := l.topics.AutoCreate(l.ctx, test.name); err != nil {
				t.Fatalf("%s: %v", test.name, err)
			}
			synctest.Wait()
			topic, ok := l.view.Snapshot().Topic(test.name)
			if !ok || len(topic.Partitions) != test.partitions {
				t.Errorf("topic %v, want %d partitions", topic, test.partitions)
			}
			if overrides, err := l.configOf(test.name); err != nil || !equal(overrides, test.configs) {
				t.Errorf("%s is configured %v (%v), want %v", test.name, overrides, err, test.configs)
			}
			if err := l.topics.AutoCreate(l.ctx, test.name); !errors.Is(err, kerr.TopicAlreadyExists) {
				t.Errorf("second creation of %s: error %v, want TopicAlreadyExists", test.name, err)
			}
		}
		if err := l.topics.AutoCreate(l.ctx, "a/b"); !errors.Is(err, kerr.InvalidTopicException) {
			t.Errorf("creation with an invalid name: error %v, want InvalidTopicException", err)
		}
	})
	withTestCluster(t, map[string]string{"default.replication.factor": "3"}, func(t *testing.T, l *testCluster) {
		if err := l.topics.AutoCreate(l.ctx, "a"); !errors.Is(err, kerr.InvalidReplicationFactor) {
			t.Errorf("more replicas than brokers: error %v, want InvalidReplicationFactor", err)
		}
	})
}

func equal(a, b map[string]string) bool {
	if len(a) != len(b) {
		return false
	}
	for name, value := range a {
		if other, ok := b[name]; !ok || other != value {
			return false
		}
	}
	return true
}

func TestAutoCreateOnce(t *testing.T) {
	withTestCluster(t, nil, func(t *testing.T, l *testCluster) {
		var mu sync.Mutex
		made := 0
		var wg sync.WaitGroup
		for range 10 {
			wg.Go(func() {
				err := l.topics.AutoCreate(l.ctx, "a")
				mu.Lock()
				defer mu.Unlock()
				switch {
				case err == nil:
					made++
				case !errors.Is(err, kerr.UnknownTopicOrPartition) && !errors.Is(err, kerr.TopicAlreadyExists):
					t.Error(err)
				}
			})
		}
		wg.Wait()
		if made != 1 {
			t.Errorf("%d calls created the topic, want 1", made)
		}
	})
}

func TestDeleteOnlyWhatClientsSee(t *testing.T) {
	withTestCluster(t, nil, func(t *testing.T, l *testCluster) {
		l.brokers.setDeaf(true)
		l.topics.Create(l.ctx, []topics.CreateRequest{{Name: "a", Partitions: 1, ReplicationFactor: 1}}, 0, false)
		if err := l.topics.Delete(l.ctx, []string{"a"}, time.Second)[0]; !errors.Is(err, kerr.UnknownTopicOrPartition) {
			t.Errorf("deletion of a topic that this broker does not know yet: error %v, want UnknownTopicOrPartition", err)
		}
		l.brokers.setDeaf(false)
		time.Sleep(time.Second)
		errs := l.topics.Delete(l.ctx, []string{"a", "b"}, time.Minute)
		if errs[0] != nil || !errors.Is(errs[1], kerr.UnknownTopicOrPartition) {
			t.Errorf("errors %v, want UnknownTopicOrPartition only for the second topic", errs)
		}
		synctest.Wait()
		if names, err := l.zk.Topics.List(l.ctx, nil); err != nil || len(names) != 0 {
			t.Errorf("topics %v, error %v; want none", names, err)
		}
		// With timeout 0 the deletion continues in the background.
		l.topics.Create(l.ctx, []topics.CreateRequest{{Name: "c", Partitions: 1, ReplicationFactor: 1}}, time.Minute, false)
		if err := l.topics.Delete(l.ctx, []string{"c"}, 0)[0]; !errors.Is(err, kerr.RequestTimedOut) {
			t.Errorf("deletion without a wait: error %v, want RequestTimedOut", err)
		}
	})
}

// TestPlacementOnLiveBrokers creates topics and adds partitions in a cluster with racks.
func TestPlacementOnLiveBrokers(t *testing.T) {
	withTestCluster(t, nil, func(t *testing.T, l *testCluster) {
		l.brokerUp(2, "")
		l.brokerUp(3, "")
		create := topics.CreateRequest{Name: "a", Partitions: 3, ReplicationFactor: 2}
		if r := l.topics.Create(l.ctx, []topics.CreateRequest{create}, time.Minute, false)[0]; r.Err != nil {
			t.Fatal(r.Err)
		}
		expand := topics.CreatePartitionsRequest{Name: "a", Count: 5}
		if err := l.topics.CreatePartitions(l.ctx, []topics.CreatePartitionsRequest{expand}, time.Minute, false)[0]; err != nil {
			t.Fatal(err)
		}
		topic, _ := l.view.Snapshot().Topic("a")
		want := [][]int32{{1, 2}, {2, 3}, {3, 1}, {1, 3}, {2, 1}}
		for i, p := range topic.Partitions {
			if !slices.Equal(p.Replicas, want[i]) {
				t.Errorf("partition %d is on %v, want %v", i, p.Replicas, want[i])
			}
		}
		// It is an error if only some brokers have a rack.
		l.brokerUp(4, "r1")
		if r := l.topics.Create(l.ctx, []topics.CreateRequest{{Name: "b", Partitions: 1, ReplicationFactor: 1}}, time.Minute, false)[0]; !errors.Is(r.Err, kerr.UnknownServerError) {
			t.Errorf("only some brokers have a rack: error %v, want UnknownServerError", r.Err)
		}
	})
}

func TestExpansionIsRefusedWhileReassigning(t *testing.T) {
	withTestCluster(t, nil, func(t *testing.T, l *testCluster) {
		if r := l.topics.Create(l.ctx, []topics.CreateRequest{{Name: "a", Partitions: 1, ReplicationFactor: 1}}, time.Minute, false)[0]; r.Err != nil {
			t.Fatal(r.Err)
		}
		err := l.zk.Topics.Update(l.ctx, "a", func(a *zkmeta.TopicAssignment) error {
			a.Partitions[0] = zkmeta.ReplicaAssignment{Replicas: []int32{1, 2}, Adding: []int32{2}}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		err = l.topics.CreatePartitions(l.ctx, []topics.CreatePartitionsRequest{{Name: "a", Count: 2}}, time.Minute, false)[0]
		if !errors.Is(err, kerr.ReassignmentInProgress) {
			t.Errorf("error %v, want ReassignmentInProgress", err)
		}
	})
}

// TestExpansionKeepsTheTopic checks that concurrent requests for more partitions change
// neither the topic id nor other partitions.
func TestExpansionKeepsTheTopic(t *testing.T) {
	withTestCluster(t, nil, func(t *testing.T, l *testCluster) {
		created := l.topics.Create(l.ctx, []topics.CreateRequest{{Name: "a", Partitions: 1, ReplicationFactor: 1}}, time.Minute, false)[0]
		var wg sync.WaitGroup
		for count := int32(2); count <= 9; count++ {
			wg.Go(func() {
				err := l.topics.CreatePartitions(l.ctx, []topics.CreatePartitionsRequest{{Name: "a", Count: count}}, time.Minute, false)[0]
				if err != nil && !errors.Is(err, kerr.InvalidPartitions) {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		topic, _ := l.view.Snapshot().Topic("a")
		if topic.ID != created.ID || len(topic.Partitions) != 9 {
			t.Errorf("%d partitions of topic %v, want 9 of %v", len(topic.Partitions), topic.ID, created.ID)
		}
	})
}

func TestNoController(t *testing.T) {
	withTestCluster(t, nil, func(t *testing.T, l *testCluster) {
		if r := l.topics.Create(l.ctx, []topics.CreateRequest{{Name: "a", Partitions: 1, ReplicationFactor: 1}}, time.Minute, false)[0]; r.Err != nil {
			t.Fatal(r.Err)
		}
		// A KRaft controller has taken over. Configurations must not be written any more.
		data, err := zkmeta.ControllerRegistration{BrokerID: 3000, KRaftEpoch: 5}.Encode()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := l.zk.Session().Do1(l.ctx, 0, session.Set(zkmeta.ControllerPath, data, session.AnyVersion)); err != nil {
			t.Fatal(err)
		}
		value := "1000"
		err = l.topics.IncrementalAlterConfigs(l.ctx, "a", []topics.ConfigOp{{Name: "retention.ms", Value: &value}}, nil, false)
		if !errors.Is(err, kerr.NotController) {
			t.Errorf("change of a configuration: error %v, want NotController", err)
		}
		r := l.topics.Create(l.ctx, []topics.CreateRequest{{Name: "b", Partitions: 1, ReplicationFactor: 1}}, time.Minute, false)[0]
		if !errors.Is(r.Err, kerr.NotController) {
			t.Errorf("creation of a topic: error %v, want NotController", r.Err)
		}
	})
}

// If several clients create the same topic with different configurations, the topic has the
// configuration of the successful one.
func TestTheWinnersConfiguration(t *testing.T) {
	withTestCluster(t, nil, func(t *testing.T, l *testCluster) {
		for round := range 20 {
			name := fmt.Sprint("t", round)
			won := make(chan string, 4)
			var wg sync.WaitGroup
			for i := range cap(won) {
				value := fmt.Sprint(1000 + i)
				wg.Go(func() {
					r := l.topics.Create(l.ctx, []topics.CreateRequest{{Name: name, Partitions: 1, ReplicationFactor: 1,
						Configs: []topics.ConfigOp{{Name: "retention.ms", Value: &value}}}}, time.Minute, false)[0]
					if r.Err == nil {
						won <- value
					}
				})
			}
			wg.Wait()
			value := <-won
			if overrides, err := l.configOf(name); err != nil || overrides["retention.ms"] != value {
				t.Errorf("%s has the configuration %v, error %v; want the one of the successful request, %s", name, overrides, err, value)
			}
		}
	})
}

// No partitions can be added to a topic that is being deleted.
func TestExpansionIsRefusedDuringDeletion(t *testing.T) {
	withTestCluster(t, nil, func(t *testing.T, l *testCluster) {
		if r := l.topics.Create(l.ctx, []topics.CreateRequest{{Name: "a", Partitions: 1, ReplicationFactor: 1}}, time.Minute, false)[0]; r.Err != nil {
			t.Fatal(r.Err)
		}
		l.brokers.setDeaf(true) // the deletion waits for the broker
		if err := l.topics.Delete(l.ctx, []string{"a"}, 0)[0]; !errors.Is(err, kerr.RequestTimedOut) {
			t.Fatal(err)
		}
		err := l.topics.CreatePartitions(l.ctx, []topics.CreatePartitionsRequest{{Name: "a", Count: 2}}, time.Minute, false)[0]
		if !errors.Is(err, kerr.InvalidTopicException) || err.Error() != "The topic is queued for deletion." {
			t.Errorf("expansion of a topic that is being deleted: error %v, want Kafka's InvalidTopicException", err)
		}
		l.brokers.setDeaf(false)
	})
}
