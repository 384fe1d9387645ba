package differential

import (
	"encoding/base64"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The requests that brokers send to the share coordinator.

func init() {
	newest[83], newest[84], newest[85], newest[86], newest[87] = 0, 0, 1, 0, 1
	groupAPIs = append(groupAPIs,
		api{83, "kafka4_initialize_share_group_state", append(initializeStateCases(), wrongStateCases(func(s shareState) kmsg.Request { return s.initialize(1, 0) })...)},
		api{84, "kafka4_read_share_group_state", append(readStateCases(), wrongStateCases(func(s shareState) kmsg.Request { return s.read(0) })...)},
		api{85, "kafka4_write_share_group_state", append(writeStateCases(), wrongStateCases(func(s shareState) kmsg.Request { return s.write(1, 0, 0, 0) })...)},
		api{86, "kafka4_delete_share_group_state", append(deleteStateCases(), wrongStateCases(func(s shareState) kmsg.Request { return s.delete() })...)},
		api{87, "kafka4_read_share_group_state_summary", append(summaryCases(), wrongStateCases(func(s shareState) kmsg.Request { return s.summary(-1) })...)},
	)
}

// shareState names the state of some partitions for a group.
type shareState struct {
	group      string
	topics     [][16]byte
	partitions []int32
}

// The stored states of records.
const (
	available    int8 = 0
	acknowledged int8 = 2
	archived     int8 = 4
)

type stateBatch = kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch

func stored(first, last int64, state int8, deliveries int16) stateBatch {
	return stateBatch{FirstOffset: first, LastOffset: last, DeliveryState: state, DeliveryCount: deliveries}
}

// stateOf waits until the coordinator of a state is ready.
func stateOf(c *conversation, group string, topic [16]byte, partition int32) shareState {
	c.t.Helper()
	s := shareState{group, [][16]byte{topic}, []int32{partition}}
	until(c, func() kmsg.Request {
		key := fmt.Sprintf("%s:%s:%d", group, base64.RawURLEncoding.EncodeToString(topic[:]), partition)
		return &kmsg.FindCoordinatorRequest{CoordinatorType: ofShare, CoordinatorKeys: []string{key}}
	}, func(r *kmsg.FindCoordinatorResponse) bool { return r.Coordinators[0].ErrorCode == 0 })
	until(c, func() kmsg.Request { return s.summary(-1) }, func(r *kmsg.ReadShareGroupStateSummaryResponse) bool {
		return r.Topics[0].Partitions[0].ErrorCode == 0
	})
	return s
}

// newState returns a state of a new topic that is not initialized.
func newState(c *conversation) shareState {
	return stateOf(c, c.topic("g"), c.id(c.newTopic("t", 2)), 0)
}

func (s shareState) initialize(stateEpoch int32, start int64) kmsg.Request {
	req := &kmsg.InitializeShareGroupStateRequest{Version: newest[83], GroupID: s.group}
	for _, id := range s.topics {
		t := kmsg.InitializeShareGroupStateRequestTopic{TopicID: id}
		for _, p := range s.partitions {
			t.Partitions = append(t.Partitions, kmsg.InitializeShareGroupStateRequestTopicPartition{Partition: p, StateEpoch: stateEpoch, StartOffset: start})
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}

func (s shareState) read(leaderEpoch int32) kmsg.Request {
	req := &kmsg.ReadShareGroupStateRequest{Version: newest[84], GroupID: s.group}
	for _, id := range s.topics {
		t := kmsg.ReadShareGroupStateRequestTopic{TopicID: id}
		for _, p := range s.partitions {
			t.Partitions = append(t.Partitions, kmsg.ReadShareGroupStateRequestTopicPartition{Partition: p, LeaderEpoch: leaderEpoch})
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}

func (s shareState) write(stateEpoch, leaderEpoch int32, start int64, complete int32, batches ...stateBatch) kmsg.Request {
	req := &kmsg.WriteShareGroupStateRequest{Version: newest[85], GroupID: s.group}
	for _, id := range s.topics {
		t := kmsg.WriteShareGroupStateRequestTopic{TopicID: id}
		for _, p := range s.partitions {
			t.Partitions = append(t.Partitions, kmsg.WriteShareGroupStateRequestTopicPartition{
				Partition: p, StateEpoch: stateEpoch, LeaderEpoch: leaderEpoch, StartOffset: start, DeliveryCompleteCount: complete, StateBatches: batches,
			})
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}

func (s shareState) delete() kmsg.Request {
	req := &kmsg.DeleteShareGroupStateRequest{Version: newest[86], GroupID: s.group}
	for _, id := range s.topics {
		t := kmsg.DeleteShareGroupStateRequestTopic{TopicID: id}
		for _, p := range s.partitions {
			t.Partitions = append(t.Partitions, kmsg.DeleteShareGroupStateRequestTopicPartition{Partition: p})
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}

func (s shareState) summary(leaderEpoch int32) kmsg.Request {
	req := &kmsg.ReadShareGroupStateSummaryRequest{Version: newest[87], GroupID: s.group}
	for _, id := range s.topics {
		t := kmsg.ReadShareGroupStateSummaryRequestTopic{TopicID: id}
		for _, p := range s.partitions {
			t.Partitions = append(t.Partitions, kmsg.ReadShareGroupStateSummaryRequestTopicPartition{Partition: p, LeaderEpoch: leaderEpoch})
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}

// wrongStateCases send one kind of request for states that cannot exist.
func wrongStateCases(request func(shareState) kmsg.Request) []spec {
	return []spec{{"wrong keys", 0, 0, func(c *conversation) {
		s := newState(c)
		for _, wrong := range []shareState{
			{s.group, [][16]byte{invented}, s.partitions},
			{s.group, s.topics, []int32{7}},
			{s.group, s.topics, []int32{-1}},
			{s.group, s.topics, nil},
			{s.group, nil, nil},
			{"", s.topics, s.partitions},
			{s.group, s.topics, []int32{0, 1, 7}}, // the first two are not initialized
		} {
			c.ask(request(wrong))
		}
	}}}
}

func initializeStateCases() []spec {
	return []spec{{"epochs", 0, 0, func(c *conversation) {
		s := newState(c)
		c.ask(s.initialize(3, -1))
		c.ask(s.summary(-1))
		c.ask(s.initialize(2, 5))
		c.ask(s.initialize(3, 5))
		c.ask(s.read(1))
		c.ask(s.write(3, 1, 6, 1, stored(8, 8, acknowledged, 1)))
		c.ask(s.initialize(4, 2))
		c.ask(s.summary(-1))
		c.ask(s.read(1))
	}}}
}

func readStateCases() []spec {
	return []spec{{"leader epochs", 0, 0, func(c *conversation) {
		s := newState(c)
		c.quietly(s.initialize(1, 4))
		c.ask(s.read(3))
		c.ask(s.read(3))
		c.ask(s.read(2))
		c.ask(s.read(-1))
		c.ask(s.read(5))
		c.ask(s.write(1, 3, 5, 0))
		c.ask(s.summary(-1))
	}}}
}

func writeStateCases() []spec {
	begin := func(c *conversation) shareState {
		s := newState(c)
		c.quietly(s.initialize(2, 0))
		c.quietly(s.read(2))
		return s
	}
	return []spec{
		{"batches", 0, 0, func(c *conversation) {
			s := begin(c)
			for _, req := range []kmsg.Request{
				s.write(2, 2, 0, 0, stored(0, 9, available, 1)),
				s.write(2, 2, -1, 3, stored(2, 3, acknowledged, 2), stored(6, 6, archived, 2)),
				s.write(2, 2, -1, 4, stored(4, 4, acknowledged, 2), stored(12, 13, available, 3)),
				s.write(2, 2, 5, 1),
				s.write(2, 2, 20, 0),
			} {
				c.ask(req)
				c.ask(s.read(2))
				c.ask(s.summary(-1))
			}
		}},
		{"epochs", 0, 0, func(c *conversation) {
			s := begin(c)
			c.ask(s.write(1, 2, 1, 0))
			c.ask(s.write(2, 1, 2, 0))
			c.ask(s.write(1, 1, 3, 0))
			c.ask(s.summary(-1))
			c.ask(s.write(2, 3, 4, 0))
			c.ask(s.summary(-1))
		}},
	}
}

func deleteStateCases() []spec {
	return []spec{{"a state", 0, 0, func(c *conversation) {
		s := newState(c)
		c.quietly(s.initialize(5, 3))
		c.quietly(s.read(2))
		c.ask(s.delete())
		c.ask(s.delete())
		c.ask(s.summary(-1))
		c.ask(s.read(2))
		c.ask(s.write(5, 2, 4, 0))
		c.ask(s.initialize(1, 0)) // the epochs are forgotten
		c.ask(s.read(0))
	}}}
}

func summaryCases() []spec {
	return []spec{{"a state", 0, 0, func(c *conversation) {
		s := newState(c)
		c.ask(s.summary(-1))
		c.quietly(s.initialize(1, 3))
		c.ask(s.summary(-1))
		c.quietly(s.read(4))
		c.quietly(s.write(1, 4, 5, 2, stored(7, 8, acknowledged, 1)))
		c.ask(s.summary(-1))
		c.ask(s.summary(2))
		c.ask(s.summary(9))
		c.ask(s.summary(-1))
	}}}
}
