package admintest

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// Subtopology is a part of the topology that a [StreamsMember] joins with.
type Subtopology = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology

// CountingTopology returns a topology that counts the records of source by a new key. Subtopology 0 reads source and writes
// GROUP-repartition. Subtopology 1 reads that, and keeps its state in GROUP-changelog.
func CountingTopology(group, source string) []Subtopology {
	repartition := group + "-repartition"
	return []Subtopology{
		{SubtopologyID: "0", SourceTopics: []string{source}, RepartitionSinkTopics: []string{repartition}},
		{
			SubtopologyID:           "1",
			RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: repartition}},
			StateChangelogTopics:    []kmsg.TopicInfo{{Topic: group + "-changelog"}},
		},
	}
}

// StreamsMember is a member of a streams group on a real broker. It has no goroutine, and reads no records. It takes and
// gives up tasks at once, and reports that with its next heartbeat.
type StreamsMember struct {
	Group, ID, ProcessID string
	Endpoint             *kmsg.StreamsGroupHeartbeatRequestUserEndpoint // or nil
	Topology             []Subtopology

	epoch           int32
	active, standby []kmsg.TaskIDs
}

// Heartbeat sends one heartbeat. The first one joins the group. If the group has no coordinator yet, it waits for one.
func (m *StreamsMember) Heartbeat(ctx context.Context, client *kgo.Client) error {
	req := m.request(m.epoch)
	// The lists must not be nil. In this protocol, null means "unchanged", and an empty list means "no tasks".
	req.ActiveTasks = append([]kmsg.TaskIDs{}, m.active...)
	req.StandbyTasks = append([]kmsg.TaskIDs{}, m.standby...)
	req.WarmupTasks = []kmsg.TaskIDs{}
	if m.epoch == 0 { // the member joins
		req.RebalanceTimeoutMillis = 300_000
		req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: m.Topology}
		req.ProcessID = &m.ProcessID
		req.UserEndpoint = m.Endpoint
	}
	resp, err := send(ctx, client, req)
	if err != nil {
		return err
	}
	m.epoch = resp.MemberEpoch
	if resp.ActiveTasks != nil { // the assignment has changed
		m.active = resp.ActiveTasks
		m.standby = resp.StandbyTasks
	}
	return nil
}

// Leave leaves the group. A later heartbeat joins again.
func (m *StreamsMember) Leave(ctx context.Context, client *kgo.Client) error {
	m.epoch = 0
	m.active = nil
	m.standby = nil
	const leaveEpoch = -1 // a heartbeat with this member epoch leaves the group
	_, err := send(ctx, client, m.request(leaveEpoch))
	return err
}

func (m *StreamsMember) request(epoch int32) *kmsg.StreamsGroupHeartbeatRequest {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Group = m.Group
	req.MemberID = m.ID
	req.MemberEpoch = epoch
	req.RebalanceTimeoutMillis = -1 // unchanged
	return req
}

// send repeats a heartbeat for up to a minute while the group has no coordinator.
func send(ctx context.Context, client *kgo.Client, req *kmsg.StreamsGroupHeartbeatRequest) (resp *kmsg.StreamsGroupHeartbeatResponse, err error) {
	poll.Every(20 * time.Millisecond).Reaches(func() bool {
		resp, err = sendOnce(ctx, client, req)
		return !kerr.IsRetriable(err)
	})
	return resp, err
}

// sendOnce looks for the coordinator itself, because kgo does not route this request.
func sendOnce(ctx context.Context, client *kgo.Client, req *kmsg.StreamsGroupHeartbeatRequest) (*kmsg.StreamsGroupHeartbeatResponse, error) {
	found := kadm.NewClient(client).FindGroupCoordinators(ctx, req.Group)[req.Group]
	if found.Err != nil {
		return nil, found.Err
	}
	resp, err := req.RequestWith(ctx, client.Broker(int(found.NodeID)))
	if err != nil {
		return nil, err
	}
	if resp.ErrorCode != 0 {
		return nil, fmt.Errorf("%w: %s", kerr.ErrorForCode(resp.ErrorCode), text.OrEmpty(resp.ErrorMessage))
	}
	return resp, nil
}
