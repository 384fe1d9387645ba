package api

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func consumerJoining(group, member string, topics ...string) *kmsg.ConsumerGroupHeartbeatRequest {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Group, req.MemberID, req.RebalanceTimeoutMillis, req.SubscribedTopicNames = group, member, 60_000, topics
	req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	return req
}

func (w *world) consumerHeartbeat(req *kmsg.ConsumerGroupHeartbeatRequest) *kmsg.ConsumerGroupHeartbeatResponse {
	w.t.Helper()
	return call[*kmsg.ConsumerGroupHeartbeatResponse](w, 1, req)
}

func (w *world) describeConsumers(groups ...string) []kmsg.ConsumerGroupDescribeResponseGroup {
	w.t.Helper()
	return call[*kmsg.ConsumerGroupDescribeResponse](w, 1, &kmsg.ConsumerGroupDescribeRequest{Groups: groups}).Groups
}

func TestConsumerGroupIsListedAndDescribed(t *testing.T) {
	w := newGroupWorld(t)
	w.lead("t", 2, 0)
	w.stable("old")
	joined := w.consumerHeartbeat(consumerJoining("new", "m", "t"))
	if a := joined.Assignment; a == nil || len(a.Topics) != 1 || a.Topics[0].TopicID != topicID("t") || joined.HeartbeatIntervalMillis != 5000 {
		t.Fatalf("the join gets %+v", joined)
	}
	var got []string
	for _, g := range w.describeConsumers("new", "old", "absent", "") {
		got = append(got, fmt.Sprint(g.Group, " ", g.ErrorCode, " ", g.State, " ", g.AssignorName, " ", g.Epoch))
		for _, m := range g.Members {
			p := m.Assignment.TopicPartitions[0]
			got = append(got, fmt.Sprint(m.MemberID, " ", m.MemberType, m.SubscribedTopics, p.Topic, p.Partitions))
		}
	}
	expectList(t, "ConsumerGroupDescribe", got, "new 0 Stable uniform 2", "m 1 [t]t[0 1]", "old 69   0", "absent 69   0", " 24   0")

	for version, code := range map[int16]int16{5: 0, 6: 69} {
		got = nil
		for _, g := range call[*kmsg.DescribeGroupsResponse](w, version, &kmsg.DescribeGroupsRequest{Groups: []string{"old", "new", "absent"}}).Groups {
			got = append(got, fmt.Sprint(g.State, " ", g.ErrorCode))
		}
		expectList(t, "DescribeGroups", got, "Stable 0", fmt.Sprint("Dead ", code), fmt.Sprint("Dead ", code))
	}
	got = nil
	for _, g := range call[*kmsg.ListGroupsResponse](w, 5, &kmsg.ListGroupsRequest{TypesFilter: []string{"Consumer"}}).Groups {
		got = append(got, fmt.Sprint(g.Group, " ", g.GroupType, " ", g.ProtocolType, " ", g.GroupState))
	}
	expectList(t, "ListGroups", got, "new consumer consumer Stable")
}

func TestConsumerProtocolCanBeTurnedOff(t *testing.T) {
	w := newGroupWorld(t, "group.coordinator.rebalance.protocols=classic")
	codes := []string{fmt.Sprint(w.consumerHeartbeat(consumerJoining("g", "m", "t")).ErrorCode), fmt.Sprint(w.describeConsumers("g")[0].ErrorCode)}
	expectList(t, "codes", codes, "35", "35")
}

func TestOffsetsByTopicID(t *testing.T) {
	w := newACLWorld(t, nil)
	w.coordinate(0)
	w.lead("t", 1, 0)
	w.lead("secret", 1, 0)
	w.allow("Group:g Read", "Topic:t Read")
	epoch := w.consumerHeartbeat(consumerJoining("g", "m", "t")).MemberEpoch
	commit := committing("g", "gone/0=4", "t/0=5", "t/1=6", "secret/0=7")
	commit.MemberID, commit.Generation = "m", epoch
	fetch := fetching("g", "gone/0", "t/0", "secret/0")
	for i := range commit.Topics {
		id := topicID(commit.Topics[i].Topic)
		commit.Topics[i].TopicID, fetch.Groups[0].Topics[i].TopicID = id, id
	}
	committed := call[*kmsg.OffsetCommitResponse](w.world, 10, commit)
	expectList(t, "commit", committedCodes(committed), "/0 100", "/0 0", "/1 3", "/0 29")
	if committed.Topics[1].TopicID != topicID("t") {
		t.Errorf("the response has the id %v", committed.Topics[1].TopicID)
	}
	fetched := func() (list []string) {
		g := call[*kmsg.OffsetFetchResponse](w.world, 10, fetch).Groups[0]
		for _, topic := range g.Topics {
			list = append(list, fmt.Sprint(topic.TopicID == topicID("t"), topic.Partitions[0].Offset, topic.Partitions[0].ErrorCode))
		}
		return append(list, fmt.Sprint(g.ErrorCode))
	}
	expectList(t, "fetch", fetched(), "true 5 0", "false -1 100", "false -1 29", "0")
	q := &fetch.Groups[0]
	q.Topics, q.MemberID, q.MemberEpoch = nil, new("m"), epoch
	expectList(t, "fetch of all", fetched(), "true 5 0", "0")
	q.MemberEpoch--
	expectList(t, "fetch with an old epoch", fetched(), "113")
}

func TestRightsOfConsumerGroups(t *testing.T) {
	w := newACLWorld(t, nil)
	w.coordinate(0)
	w.lead("t", 1, 0)
	w.lead("secret", 1, 0)
	w.allow("Group:g* Read", "Topic:t Describe")
	expect := func(what string, code int16, want *kerr.Error) {
		t.Helper()
		if code != want.Code {
			t.Errorf("%s: code %d, want %v", what, code, want)
		}
	}
	expect("other group", w.consumerHeartbeat(consumerJoining("other", "m", "t")).ErrorCode, kerr.GroupAuthorizationFailed)
	expect("other topic", w.consumerHeartbeat(consumerJoining("g", "m", "t", "secret")).ErrorCode, kerr.TopicAuthorizationFailed)

	req := consumerJoining("g", "m")
	req.SubscribedTopicRegex = new(".*")
	w.consumerHeartbeat(req)
	w.coordinatorLogs.await(t, "a regular expression matches other topics", 1)
	if a := w.consumerHeartbeat(req).Assignment; len(a.Topics) != 1 || a.Topics[0].TopicID != topicID("t") {
		t.Errorf("the pattern gets %+v, want only t", a)
	}
	w.allow("Group:g Describe")
	g := w.describeConsumers("g")[0]
	if expect("description", g.ErrorCode, kerr.TopicAuthorizationFailed); len(g.Members) > 0 {
		t.Errorf("the description has %+v", g.Members)
	}
}
