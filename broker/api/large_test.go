package api

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/internal/sys/inproc"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
)

// ask sends a request of any size over a separate connection.
func (w *world) ask(l *inproc.Listener, version int16, req kmsg.Request) kmsg.Response {
	w.t.Helper()
	c := w.dial(l)
	defer c.Close()
	go w.send(c, req, version)
	return w.receive(c, req)
}

// The broker answers requests of large groups, clusters, and followers, even if the memory
// shared by small requests is limited.
func TestLargeRequests(t *testing.T) {
	if testing.Short() {
		t.Skip("it sends many megabytes")
	}
	race.Skip(t, "the race detector makes large requests slow")
	w := newWorldWithin(t, server.Config{InFlightBytes: 8 << 20, WorkBytes: 1 << 20}, "offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0")
	w.coordinate(0)
	const topics = 30_000
	name := func(i int) string { return fmt.Sprint("topic-of-a-large-cluster-", i) }

	states := make([]kmsg.UpdateMetadataRequestTopicState, topics)
	for i := range states {
		states[i].Topic = name(i)
		states[i].PartitionStates = make([]kmsg.UpdateMetadataRequestTopicPartition, 1)
	}
	w.update(6, states...)
	t.Run("SyncGroup", func(t *testing.T) {
		j := w.joined(9, "large")
		sync := syncing("large", j)
		assignment := bytes.Repeat([]byte("assigned"), 200<<10)
		sync.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: j.MemberID, MemberAssignment: assignment}}
		resp := w.ask(w.clients, 5, sync).(*kmsg.SyncGroupResponse)
		if resp.ErrorCode != 0 || !bytes.Equal(resp.MemberAssignment, assignment) {
			t.Errorf("error code %d, an assignment of %d bytes; want %d bytes", resp.ErrorCode, len(resp.MemberAssignment), len(assignment))
		}
	})
	t.Run("OffsetCommit", func(t *testing.T) {
		req := kmsg.NewPtrOffsetCommitRequest()
		req.Group = "g"
		for i := range topics {
			req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: name(i), Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 1)})
		}
		codes := map[int16]int{}
		for _, topic := range w.ask(w.clients, 8, req).(*kmsg.OffsetCommitResponse).Topics {
			codes[topic.Partitions[0].ErrorCode]++
		}
		if codes[0] != topics {
			t.Errorf("partitions by error code %v, want %d without an error", codes, topics)
		}
	})
	t.Run("Metadata", func(t *testing.T) {
		req := kmsg.NewPtrMetadataRequest()
		for i := range 2 * topics {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: kmsg.StringPtr(name(i))})
		}
		if n := len(w.ask(w.clients, 12, req).(*kmsg.MetadataResponse).Topics); n != 2*topics {
			t.Errorf("%d topics, want %d", n, 2*topics)
		}
	})
	t.Run("Fetch of a follower", func(t *testing.T) {
		req := kmsg.NewPtrFetchRequest()
		req.ReplicaID, req.MaxWaitMillis, req.MaxBytes = 2, 10, 1<<20
		for i := range topics {
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: name(i), Partitions: make([]kmsg.FetchRequestTopicPartition, 2)})
		}
		if n := len(w.ask(w.brokers, 12, req).(*kmsg.FetchResponse).Topics); n != topics {
			t.Errorf("%d topics, want %d", n, topics)
		}
	})
	if log := w.logs.String(); strings.Contains(log, "closed") {
		t.Error(log)
	}
}

// One request may create more topics than the response can describe.
func TestCreateMoreTopicsThanAreDescribed(t *testing.T) {
	if testing.Short() {
		t.Skip("it describes thousands of topics")
	}
	race.Skip(t, "the race detector makes large requests slow")
	w := newWorld(t)
	req := kmsg.NewPtrCreateTopicsRequest()
	for i := range maxDescribedTopics + 5 {
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic = fmt.Sprint("t", i)
		req.Topics = append(req.Topics, topic)
	}
	resp := w.ask(w.clients, 7, req).(*kmsg.CreateTopicsResponse)
	described := 0
	for i, topic := range resp.Topics {
		if topic.ErrorCode != 0 || (topic.ConfigErrorCode == 0) != (topic.Configs != nil) {
			t.Fatalf("topic %d: error codes %d and %d, %d configurations", i, topic.ErrorCode, topic.ConfigErrorCode, len(topic.Configs))
		}
		if topic.Configs != nil {
			described++
		}
	}
	if described != maxDescribedTopics || len(resp.Topics) != len(req.Topics) {
		t.Errorf("%d topics, %d with configurations; want %d and %d", len(resp.Topics), described, len(req.Topics), maxDescribedTopics)
	}
}
