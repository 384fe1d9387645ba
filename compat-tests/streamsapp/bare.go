package streamsapp

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/admintest"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// BareMember stands for an instance where a test needs no JVM. It sends no request on its own, so it needs a long session,
// and can continue with another broker.
type BareMember struct {
	admintest.StreamsMember
	topic string
}

// BareProperties keep bare members in their groups, and give them their tasks at once.
var BareProperties = []string{
	"group.streams.max.session.timeout.ms=3600000", "group.streams.session.timeout.ms=3600000",
	"group.streams.initial.rebalance.delay.ms=0", "group.streams.assignment.interval.ms=0",
}

// NewBareMember returns a member that counts a topic. Its id is also its process id, and its endpoint is ID:80.
func NewBareMember(group, topic, id string) *BareMember {
	return &BareMember{topic: topic, StreamsMember: admintest.StreamsMember{
		Group: group, ID: id, ProcessID: id, Topology: admintest.CountingTopology(group, topic),
		Endpoint: &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: id, Port: 80},
	}}
}

// Settle sends heartbeats until the group is stable with these members and no others, and returns their tasks. New members join.
func Settle(t harness.TB, client *kgo.Client, members ...*BareMember) Tasks {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()
	var group kmsg.StreamsGroupDescribeResponseGroup
	poller.UntilNil(t, members[0].Group+" is stable", func() error {
		for _, m := range members {
			if err := m.Heartbeat(ctx, client); err != nil {
				return fmt.Errorf("a heartbeat of %s: %w", m.ID, err)
			}
		}
		var err error
		group, err = Describe(client, members[0].Group)
		if err != nil {
			return err
		}
		if group.State != "Stable" || len(group.Members) != len(members) {
			return fmt.Errorf("the coordinator says %+v", group)
		}
		return nil
	})
	return TasksOf(group)
}

// Stop takes the member out of its group.
func (m *BareMember) Stop(t harness.TB, client *kgo.Client) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := m.Leave(ctx, client); err != nil {
		t.Fatalf("%s cannot leave %s: %v", m.ID, m.Group, err)
	}
}

// Commit commits an offset of partition 0 as this member.
func (m *BareMember) Commit(t harness.TB, client *kgo.Client, offset int64) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	topics, err := kadm.NewClient(client).ListTopics(ctx, m.topic)
	if err != nil {
		t.Fatal(err)
	}
	group, err := Describe(client, m.Group)
	self := slices.IndexFunc(group.Members, func(d kmsg.StreamsGroupDescribeResponseGroupMember) bool { return d.MemberID == m.ID })
	if self < 0 {
		t.Fatalf("%s is no member of %+v; error %v", m.ID, group, err)
	}
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.MemberID, req.Generation = m.Group, m.ID, group.Members[self].MemberEpoch
	req.Topics = []kmsg.OffsetCommitRequestTopic{{
		Topic: m.topic, TopicID: topics[m.topic].ID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}},
	}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatalf("%s cannot commit in %s: response %+v, error %v", m.ID, m.Group, resp, err)
	}
}
