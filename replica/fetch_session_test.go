package replica

import (
	"maps"
	"math"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
)

// sessionOf returns a session, and partitions of two topics for it.
func sessionOf(t *testing.T) (s fetchSession, partitions []*fetchedPartition) {
	w := newWorld(t)
	for i := range int32(4) {
		tp, id := protocol.TopicPartition{Topic: "t", Partition: i}, tID
		if i == 3 {
			tp.Topic = "u"
			id[0] = 9
		}
		w.apply(RoleChange{Partition: tp, TopicID: id, Leader: 2, Replicas: []int32{self, 2}, ISR: []int32{self, 2}, IsNew: true})
		p, err := w.replicas.Partition(tp)
		if err != nil {
			t.Fatal(err)
		}
		partitions = append(partitions, &fetchedPartition{partition: p, role: p.roleState.Load(), id: id, target: fetchTarget{topicKey{id: id}, i}})
	}
	return newFetchSession(), partitions
}

// named lists the partitions that the next request fetches and forgets.
func named(s *fetchSession) (named, forgotten []string) {
	req := s.request(self, 70, &config.Replication{})
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			named = append(named, protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}.String())
		}
	}
	for _, t := range req.ForgottenTopics {
		for _, p := range t.Partitions {
			forgotten = append(forgotten, map[bool]string{true: "t", false: "u"}[t.TopicID == tID]+"-"+string('0'+rune(p)))
		}
	}
	slices.Sort(named)
	slices.Sort(forgotten)
	return named, forgotten
}

func expectNamed(t *testing.T, s *fetchSession, what string, wantNamed, wantForgotten []string) {
	t.Helper()
	got, forgotten := named(s)
	if !slices.Equal(got, wantNamed) || !slices.Equal(forgotten, wantForgotten) {
		t.Errorf("%s: names %v, forgets %v; want %v, %v", what, got, forgotten, wantNamed, wantForgotten)
	}
}

// A request contains only what the leader does not know yet.
func TestSessionRequestsOnlyChanges(t *testing.T) {
	s, c := sessionOf(t)
	if !s.empty() {
		t.Error("a new session is not empty")
	}
	for _, c := range c {
		s.add(c)
		s.add(c)
	}
	expectNamed(t, &s, "first", []string{"t-0", "t-1", "t-2", "u-3"}, nil)
	s.responded(77)
	expectNamed(t, &s, "idle", nil, nil)
	s.responded(77)
	if s.empty() {
		t.Error("a session with four partitions counts as empty")
	}
	s.add(c[1])
	s.remove(c[2])
	s.remove(c[3])
	expectNamed(t, &s, "changed", []string{"t-1"}, []string{"t-2", "u-3"})
	s.responded(77)

	// Removed and added again between two requests.
	s.remove(c[0])
	s.add(c[0])
	expectNamed(t, &s, "back", []string{"t-0"}, nil)
	s.responded(77)
	s.add(c[2])
	s.remove(c[2])
	expectNamed(t, &s, "wanted and not", nil, nil)
	s.remove(c[0])
	s.remove(c[1])
	if !s.empty() {
		t.Error("a session whose partitions were removed is not empty")
	}
}

func TestSessionEpochs(t *testing.T) {
	s, c := sessionOf(t)
	s.add(c[0])
	expect := func(what string, id, epoch int32) {
		t.Helper()
		if req := s.request(self, 70, &config.Replication{}); req.SessionID != id || req.SessionEpoch != epoch {
			t.Errorf("%s: session %d, epoch %d; want %d, %d", what, req.SessionID, req.SessionEpoch, id, epoch)
		}
	}
	expect("first", 0, 0)
	s.responded(0) // the leader has no room
	s.reset(slices.Values(c))
	expect("again", 0, 0)
	s.responded(77)
	expect("second", 77, 1)
	s.responded(77)
	expect("third", 77, 2)
	s.epoch = math.MaxInt32
	s.responded(77)
	expect("after the last", 77, 1)
	s.reset(maps.Values(map[int]*fetchedPartition{0: c[0], 1: c[1]}))
	expect("anew", 77, 0)
	s.responded(78)
	expect("the new one", 78, 1)
	if s.size != 2 {
		t.Errorf("the session has %d partitions, want 2", s.size)
	}
}

// The request has the follower's position and its broker id and epoch.
func TestSessionRequest(t *testing.T) {
	s, c := sessionOf(t)
	if err := c[0].partition.replicator.applyFetched(c[0].role, 0, fetchedData{records: leadersBatch(t, 0, 0, 3), highWatermark: 3, logStart: 1}); err != nil {
		t.Fatal(err)
	}
	s.add(c[0])
	req := s.request(self, 70, &config.Replication{FetchMaxBytes: 5, FetchMinBytes: 6, ResponseMaxBytes: 7, FetchWait: 8e6})
	p := req.Topics[0].Partitions[0]
	if p.FetchOffset != 3 || p.LogStartOffset != 1 || p.CurrentLeaderEpoch != 0 || p.LastFetchedEpoch != 0 || p.PartitionMaxBytes != 5 {
		t.Errorf("the request has the partition %+v, want offset 3, log start 1 and the limit 5", p)
	}
	if req.Version != 17 || req.ReplicaState.ID != self || req.ReplicaState.Epoch != 70 || req.MinBytes != 6 || req.MaxBytes != 7 || req.MaxWaitMillis != 8 {
		t.Errorf("request %+v, want version 17 with broker %d, its epoch 70 and the limits", req, self)
	}
	s.useTopicNames = true
	s.add(c[0])
	if req := s.request(self, 70, &config.Replication{}); req.Version != 12 || req.ReplicaID != self || req.Topics[0].Topic != "t" {
		t.Errorf("request %+v, want version 12 with the topic's name", req)
	}
}

// A large request names each forgotten topic once, and an idle session keeps none of its buffers.
func TestIdleSessionFreesItsBuffers(t *testing.T) {
	s, c := sessionOf(t)
	var all []*fetchedPartition
	for i := range int32(manyPartitions) {
		all = append(all, &fetchedPartition{partition: c[0].partition, role: c[0].role, target: fetchTarget{topicKey{id: tID}, i}})
		s.add(all[i])
	}
	named(&s)
	s.responded(77)
	for _, c := range all[1:] {
		s.remove(c)
	}
	if _, forgotten := named(&s); len(forgotten) != manyPartitions-1 || len(s.req.ForgottenTopics) != 1 {
		t.Errorf("the request forgets %d partitions in %d topics, want %d in one", len(forgotten), len(s.req.ForgottenTopics), manyPartitions-1)
	}
	expectNamed(t, &s, "idle", nil, nil)
	if kept := cap(s.changed) + cap(s.req.Topics) + cap(s.req.ForgottenTopics); kept > 0 {
		t.Errorf("the idle session keeps room for %d entries", kept)
	}
	s.add(all[0])
	expectNamed(t, &s, "afterwards", []string{"t-0"}, nil)
}
