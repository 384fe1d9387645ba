package api

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/group"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
)

// When a topic is deleted, its committed offsets are deleted, too, even if this broker does not
// know the topic. The deletion of an earlier topic with the same name does not delete them.
func TestUpdateMetadataDeletesOffsets(t *testing.T) {
	w := newWorld(t, "offsets.topic.num.partitions=1")
	w.lead(protocol.ConsumerOffsetsTopic, 1, 0)
	commit := func(topic string) {
		t.Helper()
		c := &group.Commit{Group: "g", Generation: group.NoGeneration, Offsets: []group.CommitOffset{
			{Topic: topic, Offset: 5, LeaderEpoch: -1, CommitMS: group.NoTime, ExpireMS: group.NoExpiry}}}
		poll.Within(testWait).UntilNil(t, "the coordinator has loaded the partition", func() error {
			done := make(chan struct{})
			w.groups.CommitOffsets(c, func() { close(done) })
			<-done
			return c.Offsets[0].Err
		})
	}
	expect := func(what, topic string, want int64) {
		t.Helper()
		got, err := w.groups.FetchOffsets(nil, "g", []protocol.TopicPartition{{Topic: topic}})
		if err != nil || got[0].Offset != want {
			t.Errorf("%s: %+v, %v, want offset %d", what, got, err, want)
		}
	}
	tell := func(topic string, id protocol.TopicID, leader int32) {
		t.Helper()
		state := kmsg.NewUpdateMetadataRequestTopicState()
		state.Topic, state.TopicID = topic, id
		state.PartitionStates = []kmsg.UpdateMetadataRequestTopicPartition{{ControllerEpoch: 3, Leader: leader, LeaderEpoch: -2, ISR: []int32{1}, Replicas: []int32{1}}}
		w.update(3, state)
	}
	for _, topic := range []string{"known", "unknown", "again"} {
		commit(topic)
	}
	w.lead("known", 1, 0)
	tell("known", topicID("known"), cluster.LeaderDuringDelete)
	expect("deleted", "known", -1)
	tell("unknown", topicID("unknown"), cluster.LeaderDuringDelete)
	expect("deleted, and never heard of", "unknown", -1)

	w.lead("again", 1, 0)
	expect("exists", "again", 5)
	tell("again", topicID("an earlier one"), cluster.LeaderDuringDelete)
	expect("an earlier one was deleted", "again", 5)
	tell("again", topicID("a later one"), 1)
	expect("another has its name", "again", -1)
}

// Coordinators hear of new topics and partitions, and not of new leaders.
func TestCreatedTopics(t *testing.T) {
	view := cluster.NewView()
	topic := func(name, id string, leader int32, partitions ...int32) cluster.TopicUpdate {
		u := cluster.TopicUpdate{Name: name, ID: topicID(id)}
		for _, n := range partitions {
			u.Partitions = append(u.Partitions, cluster.Partition{ID: n, Leader: leader})
		}
		return u
	}
	view.Apply(cluster.Update{Topics: []cluster.TopicUpdate{topic("moved", "a", 1, 0), topic("grown", "b", 1, 0), topic("replaced", "c", 1, 0), topic("deleted", "d", 1, 0)}})
	before := view.Snapshot()
	update := []cluster.TopicUpdate{
		topic("moved", "a", 2, 0), topic("grown", "b", 1, 1), topic("replaced", "e", 1, 0), topic("deleted", "d", cluster.LeaderDuringDelete, 0), topic("new", "f", 1, 0),
	}
	view.Apply(cluster.Update{Topics: update})
	if got, want := createdTopics(before, view.Snapshot(), update), []string{"grown", "replaced", "new"}; !slices.Equal(got, want) {
		t.Errorf("created %q, want %q", got, want)
	}
}
