package classic

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/parallel"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
)

// Commit lets all members commit until more returns false. Each member sends its next commit as
// soon as the last one is answered. It returns the duration of each commit in ms.
func (c *Consumers) Commit(more func() bool) ([]float64, error) {
	took := make([][]float64, len(c.Members))
	err := parallel.Run(len(c.Members), func(i int) (err error) {
		took[i], err = c.Members[i].CommitWhile(more)
		return err
	})
	return slices.Concat(took...), err
}

// CommitWhile commits one offset after the other until more returns false. It returns the
// duration of each commit in ms.
func (m *Member) CommitWhile(more func() bool) (took []float64, err error) {
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group, request.MemberID, request.Generation = m.Group, m.id, m.Generation
	topic := kmsg.NewOffsetCommitRequestTopic()
	topic.Topic = m.Topic
	topic.Partitions = append(topic.Partitions, kmsg.NewOffsetCommitRequestTopicPartition())
	request.Topics = append(request.Topics, topic)
	for more() {
		topic.Partitions[0].Offset++
		begin := time.Now()
		if err := m.Commit(request); err != nil {
			return nil, err
		}
		took = append(took, time.Since(begin).Seconds()*1e3)
	}
	return took, nil
}

// Groups without members commit offsets for the partitions of one topic.
const (
	LoadPartitions = 200
	LoadClients    = 4 // clients that commit at the same time
)

func CommitAll(addr, topic string, groups []string) error {
	return parallel.Run(LoadClients, func(client int) error {
		w, err := wire.Dial(addr)
		if err != nil {
			return err
		}
		defer w.Close()
		request := commitRequest(topic, LoadPartitions)
		for i := client; i < len(groups); i += LoadClients {
			request.Group = groups[i]
			if err := w.Commit(request); err != nil {
				return err
			}
		}
		return nil
	})
}

// commitRequest has an offset for each partition of a topic, and no group or member.
func commitRequest(topic string, partitions int) *kmsg.OffsetCommitRequest {
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Generation = -1
	t := kmsg.NewOffsetCommitRequestTopic()
	t.Topic = topic
	for p := range partitions {
		partition := kmsg.NewOffsetCommitRequestTopicPartition()
		partition.Partition, partition.Offset = int32(p), int64(p)
		t.Partitions = append(t.Partitions, partition)
	}
	request.Topics = append(request.Topics, t)
	return request
}

// OffsetsOfGroup is how many offsets each of the idle groups has.
const OffsetsOfGroup = 10

// UseGroups lets one member join each group, commit, and leave.
func UseGroups(addr, topic string, groups []string) error {
	w, err := wire.Dial(addr)
	if err != nil {
		return err
	}
	defer w.Close()
	for _, group := range groups {
		m := &Member{Conn: w, Group: group, Topic: topic}
		if err := m.join(); err != nil {
			return err
		}
		request := commitRequest(topic, OffsetsOfGroup)
		request.Group, request.MemberID, request.Generation = group, m.id, m.Generation
		if err := m.Commit(request); err != nil {
			return err
		}
		alone := Consumers{Members: []*Member{m}, each: 1}
		if err := alone.Leave(); err != nil {
			return err
		}
	}
	return nil
}
