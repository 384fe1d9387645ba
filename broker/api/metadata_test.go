package api

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func metadataFor(names ...string) *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	for _, n := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: kmsg.StringPtr(n)})
	}
	return req
}

func TestMetadata(t *testing.T) {
	w := newWorld(t)
	w.lead("a", 3, 5)
	w.assign("b", 1, 2, 6, []int32{2, 1})
	for version := int16(0); version <= 12; version++ {
		all := kmsg.NewPtrMetadataRequest() // null means all topics
		if version == 0 {
			all.Topics = []kmsg.MetadataRequestTopic{}
		}
		resp := call[*kmsg.MetadataResponse](w, version, all)
		if len(resp.Brokers) != 2 || resp.Brokers[1].NodeID != 2 || resp.Brokers[1].Host != "host2" || resp.Brokers[1].Port != 9092 {
			t.Errorf("v%d: brokers %+v, want two, the second at host2:9092", version, resp.Brokers)
		}
		if version >= 1 && (resp.ControllerID != self || *resp.Brokers[0].Rack != "rack") || version >= 2 && *resp.ClusterID != clusterID {
			t.Errorf("v%d: %+v, want controller, rack and cluster id", version, resp)
		}
		if len(resp.Topics) != 2 {
			t.Fatalf("v%d: %d topics, want 2", version, len(resp.Topics))
		}
		resp = call[*kmsg.MetadataResponse](w, version, metadataFor("b", "a", "b"))
		if len(resp.Topics) != 2 || *resp.Topics[0].Topic != "b" || *resp.Topics[1].Topic != "a" {
			t.Fatalf("v%d: topics %+v, want b and a", version, resp.Topics)
		}
		b, a := resp.Topics[0], resp.Topics[1]
		if version >= 10 && b.TopicID != topicID("b") {
			t.Errorf("v%d: topic id %v, want that of b", version, b.TopicID)
		}
		p := b.Partitions[0]
		if b.ErrorCode != 0 || p.ErrorCode != 0 || p.Leader != 2 || !slices.Equal(p.Replicas, []int32{2, 1}) || len(a.Partitions) != 3 || version >= 7 && p.LeaderEpoch != 6 {
			t.Errorf("v%d: topic b is %+v, want broker 2 as the leader; topic a has %d partitions, want 3", version, b, len(a.Partitions))
		}
		if version > 0 {
			if resp = call[*kmsg.MetadataResponse](w, version, metadataFor()); len(resp.Topics) != 0 {
				t.Errorf("v%d: %d topics for a request without topics, want none", version, len(resp.Topics))
			}
		}
	}
	req := metadataFor("a")
	req.IncludeTopicAuthorizedOperations, req.IncludeClusterAuthorizedOperations = true, true
	for version := int16(8); version <= 12; version++ {
		resp := call[*kmsg.MetadataResponse](w, version, req)
		if resp.Topics[0].AuthorizedOperations != 3576 || version <= 10 && resp.AuthorizedOperations != 8096 {
			t.Errorf("v%d: authorized operations %d of the topic and %d of the cluster, want 3576 and 8096", version, resp.Topics[0].AuthorizedOperations, resp.AuthorizedOperations)
		}
	}
}

func TestMetadataByID(t *testing.T) {
	w := newWorld(t)
	w.lead("a", 1, 5)
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{TopicID: topicID("x")}, {TopicID: topicID("a")}, {Topic: kmsg.StringPtr("ignored")}}
	resp := call[*kmsg.MetadataResponse](w, 12, req)
	if len(resp.Topics) != 2 || resp.Topics[0].ErrorCode != kerr.UnknownTopicID.Code || resp.Topics[0].Topic != nil || resp.Topics[1].ErrorCode != 0 || *resp.Topics[1].Topic != "a" {
		t.Errorf("got %+v, want UnknownTopicID and topic a", resp.Topics)
	}
	// Versions 10 and 11 have this field but refuse it.
	req.Topics = []kmsg.MetadataRequestTopic{{TopicID: topicID("a"), Topic: kmsg.StringPtr("a")}}
	resp = call[*kmsg.MetadataResponse](w, 10, req)
	if resp.Topics[0].ErrorCode != kerr.InvalidRequest.Code || len(resp.Brokers) != 0 {
		t.Errorf("got %+v, want InvalidRequest without brokers", resp)
	}
}

func TestMetadataCreatesTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		ask := func(version int16, allow bool, name string) int16 {
			req := metadataFor(name)
			req.AllowAutoTopicCreation = allow
			topic := call[*kmsg.MetadataResponse](w, version, req).Topics[0]
			if *topic.Topic != name || len(topic.Partitions) != 0 {
				t.Errorf("got %+v, want topic %s without partitions", topic, name)
			}
			return topic.ErrorCode
		}
		for _, tt := range []struct {
			version int16
			allow   bool
			name    string
			fail    error
			want    *kerr.Error
			created bool
		}{
			{12, false, "n", nil, kerr.UnknownTopicOrPartition, false},
			{12, true, "n", nil, kerr.LeaderNotAvailable, true},
			{3, false, "n", nil, kerr.LeaderNotAvailable, true}, // older clients cannot forbid the creation
			{12, true, "bad name", nil, kerr.InvalidTopicException, false},
			{12, false, "bad name", nil, kerr.InvalidTopicException, false},
			{12, true, "n", fmt.Errorf("n: %w", kerr.TopicAlreadyExists), kerr.LeaderNotAvailable, true},
			{12, true, "n", fmt.Errorf("n: %w", kerr.InvalidReplicationFactor), kerr.InvalidReplicationFactor, true},
		} {
			w.topics.auto, w.topics.err = nil, tt.fail
			if got := ask(tt.version, tt.allow, tt.name); got != tt.want.Code || (len(w.topics.auto) == 1) != tt.created {
				t.Errorf("v%d, creation allowed %v, %q: error code %d, created %v; want %d, %v", tt.version, tt.allow, tt.name, got, w.topics.auto, tt.want.Code, tt.created)
			}
		}
		off := newWorld(t, "auto.create.topics.enable=false")
		req := metadataFor("n")
		req.AllowAutoTopicCreation = true
		if got := call[*kmsg.MetadataResponse](off, 12, req).Topics[0].ErrorCode; got != kerr.UnknownTopicOrPartition.Code {
			t.Errorf("with auto.create.topics.enable=false: error code %d, want UnknownTopicOrPartition", got)
		}
	})
}

// Clients cannot reach the leaders of these partitions.
func TestMetadataWithoutLeader(t *testing.T) {
	w := newWorld(t)
	w.assign("gone", 1, 9, 1, []int32{1, 9})
	w.assign("none", 1, -1, 1, []int32{1, 2})
	// Broker 2 is a leader, but has no endpoint on the client's listener.
	req := kmsg.NewPtrUpdateMetadataRequest()
	req.ControllerID, req.ControllerEpoch, req.BrokerEpoch = self, 3, -1
	one, two := kmsg.NewUpdateMetadataRequestLiveBroker(), kmsg.NewUpdateMetadataRequestLiveBroker()
	one.ID, two.ID = 1, 2
	one.Endpoints = []kmsg.UpdateMetadataRequestLiveBrokerEndpoint{{ListenerName: "PLAINTEXT", Host: "h", Port: 1}}
	two.Endpoints = []kmsg.UpdateMetadataRequestLiveBrokerEndpoint{{ListenerName: "OTHER", Host: "h", Port: 1}}
	req.LiveBrokers = []kmsg.UpdateMetadataRequestLiveBroker{one, two}
	state := kmsg.NewUpdateMetadataRequestTopicState()
	state.Topic, state.TopicID = "hidden", topicID("hidden")
	state.PartitionStates = []kmsg.UpdateMetadataRequestTopicPartition{{Leader: 2, Replicas: []int32{2}, ISR: []int32{2}}}
	req.TopicStates = []kmsg.UpdateMetadataRequestTopicState{state}
	call[*kmsg.UpdateMetadataResponse](w, 8, req)
	for version := int16(0); version <= 12; version++ {
		resp := call[*kmsg.MetadataResponse](w, version, metadataFor("gone", "none", "hidden"))
		for i, want := range []int16{kerr.LeaderNotAvailable.Code, kerr.LeaderNotAvailable.Code, kerr.ListenerNotFound.Code} {
			if i == 2 && version < 6 {
				want = kerr.LeaderNotAvailable.Code
			}
			p := resp.Topics[i].Partitions[0]
			if p.ErrorCode != want || p.Leader != -1 {
				t.Errorf("v%d %s: %+v, want no leader and error code %d", version, *resp.Topics[i].Topic, p, want)
			}
			if version == 0 && i == 0 && !slices.Equal(p.Replicas, []int32{1}) {
				t.Errorf("v0 lists the replicas %v, want only those of the response's brokers", p.Replicas)
			}
		}
		if len(resp.Brokers) != 1 {
			t.Errorf("v%d: brokers %+v, want one", version, resp.Brokers)
		}
	}
}

func TestDescribeCluster(t *testing.T) {
	w := newWorld(t)
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	resp := call[*kmsg.DescribeClusterResponse](w, 1, req)
	if resp.ErrorCode != 0 || resp.ClusterID != clusterID || resp.ControllerID != 1 || len(resp.Brokers) != 2 || resp.EndpointType != 1 || resp.ClusterAuthorizedOperations != 8096 {
		t.Errorf("got %+v, want two brokers with controller 1", resp)
	}
	req.EndpointType = 2
	if resp = call[*kmsg.DescribeClusterResponse](w, 1, req); resp.ErrorCode != kerr.MismatchedEndpointType.Code || resp.ErrorMessage == nil {
		t.Errorf("got %+v, want MismatchedEndpointType with a text", resp)
	}
	req.EndpointType = 3
	if resp = call[*kmsg.DescribeClusterResponse](w, 1, req); resp.ErrorCode != kerr.UnsupportedEndpointType.Code {
		t.Errorf("got %+v, want UnsupportedEndpointType", resp)
	}
}

// The broker caches the response for all topics. The cache must distinguish everything that the
// response depends on.
func TestMetadataOfAllTopics(t *testing.T) {
	w := newWorld(t)
	w.lead("a", 3, 5)
	ask := func(version int16, change func(*kmsg.MetadataRequest)) *kmsg.MetadataResponse {
		req := kmsg.NewPtrMetadataRequest()
		if change != nil {
			change(req)
		}
		return call[*kmsg.MetadataResponse](w, version, req)
	}
	for range 2 {
		for version := int16(1); version <= 12; version++ {
			if got := ask(version, nil); len(got.Topics) != 1 || len(got.Topics[0].Partitions) != 3 {
				t.Fatalf("v%d: topics %+v, want one with 3 partitions", version, got.Topics)
			}
		}
		operations := func(req *kmsg.MetadataRequest) {
			req.IncludeTopicAuthorizedOperations, req.IncludeClusterAuthorizedOperations = true, true
		}
		if got := ask(9, operations); got.AuthorizedOperations != 8096 || got.Topics[0].AuthorizedOperations != 3576 {
			t.Errorf("with a request for authorized operations: %+v, want 8096 of the cluster and 3576 of the topic", got)
		}
		if got := ask(9, nil); got.AuthorizedOperations != noOperations || got.Topics[0].AuthorizedOperations != noOperations {
			t.Errorf("without a request for authorized operations: %+v, want %d", got, noOperations)
		}
	}
	conn := w.dial(w.clients)
	defer conn.Close()
	w.conn, conn = conn, w.conn
	if got := ask(12, nil); got.Brokers[0].Port != 9093 {
		t.Errorf("on another listener: %+v, want its port 9093", got)
	}
	w.conn = conn
	b := kmsg.NewUpdateMetadataRequestTopicState()
	b.Topic, b.TopicID = "b", topicID("b")
	for i := range int32(5000) { // more than the broker sends from memory at once
		b.PartitionStates = append(b.PartitionStates, kmsg.UpdateMetadataRequestTopicPartition{Partition: i, Leader: 2, Replicas: []int32{2}, ISR: []int32{2}})
	}
	w.update(1, b)
	for range 2 {
		got := ask(12, nil)
		if len(got.Topics) != 2 || len(got.Topics[0].Partitions)+len(got.Topics[1].Partitions) != 5003 {
			t.Fatalf("after a change: %d topics, want 2 with 5003 partitions together", len(got.Topics))
		}
	}
}
