package api

import (
	"context"
	"fmt"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/controller"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Reassign knows only the topic a.
func (f *fakeController) Reassign(_ context.Context, requests []controller.Reassignment) ([]error, error) {
	f.moves = requests
	errs := make([]error, len(requests))
	for i, r := range requests {
		if r.Topic != "a" {
			errs[i] = fmt.Errorf("The partition does not exist.: %w", kerr.UnknownTopicOrPartition)
		}
	}
	return errs, f.err
}

// Reassignments returns a-1 and b-0, unless it is asked for others.
func (f *fakeController) Reassignments(_ context.Context, only []protocol.TopicPartition) (running []controller.RunningReassignment, _ error) {
	for _, tp := range []protocol.TopicPartition{{Topic: "a", Partition: 1}, {Topic: "b", Partition: 0}} {
		wanted := only == nil
		for _, asked := range only {
			wanted = wanted || asked == tp
		}
		if wanted {
			running = append(running, controller.RunningReassignment{TopicPartition: tp, ReplicaAssignment: zkmeta.ReplicaAssignment{Replicas: []int32{2, 1}, Adding: []int32{2}, Removing: []int32{1}}})
		}
	}
	return running, f.err
}

func TestAlterPartitionReassignments(t *testing.T) {
	w := newWorld(t)
	move := func(topic string, number int32, replicas []int32) kmsg.AlterPartitionAssignmentsRequestTopic {
		return kmsg.AlterPartitionAssignmentsRequestTopic{Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: number, Replicas: replicas}}}
	}
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{move("a", 0, []int32{1}), move("b", 0, []int32{}), move("a", 1, nil), move("a", 0, []int32{2, 3})}
	resp := call[*kmsg.AlterPartitionAssignmentsResponse](w, 0, req)
	want := []controller.Reassignment{
		{TopicPartition: protocol.TopicPartition{Topic: "a"}, Replicas: []int32{2, 3}},
		{TopicPartition: protocol.TopicPartition{Topic: "b"}, Replicas: []int32{}},
		{TopicPartition: protocol.TopicPartition{Topic: "a", Partition: 1}},
	}
	if !reflect.DeepEqual(w.control.moves, want) {
		t.Errorf("asked for %+v, want %+v", w.control.moves, want)
	}
	if len(resp.Topics) != 2 || len(resp.Topics[0].Partitions) != 2 || resp.Topics[0].Partitions[1].ErrorCode != 0 ||
		resp.Topics[1].Partitions[0].ErrorCode != 3 || *resp.Topics[1].Partitions[0].ErrorMessage != "The partition does not exist." {
		t.Errorf("answer %+v, want an unknown b-0, and no other error", resp)
	}
	for _, allow := range []bool{true, false} {
		req.AllowReplicationFactorChange = allow
		resp = call[*kmsg.AlterPartitionAssignmentsResponse](w, 1, req)
		if w.control.moves[0].KeepFactor == allow || resp.AllowReplicationFactorChange != allow {
			t.Errorf("a change of the replication factor is allowed: %v; asked for %+v, response %+v", allow, w.control.moves[0], resp)
		}
	}
	w.control.err = kerr.NotController
	resp = call[*kmsg.AlterPartitionAssignmentsResponse](w, 0, req)
	if resp.ErrorCode != 41 || *resp.ErrorMessage != "This is not the correct controller for this cluster." || len(resp.Topics) != 0 {
		t.Errorf("answer %+v, want only NOT_CONTROLLER", resp)
	}
}

func TestListPartitionReassignments(t *testing.T) {
	w := newWorld(t)
	list := func(topics []kmsg.ListPartitionReassignmentsRequestTopic) string {
		req := kmsg.NewPtrListPartitionReassignmentsRequest()
		req.Topics = topics
		resp := call[*kmsg.ListPartitionReassignmentsResponse](w, 0, req)
		text := fmt.Sprint(resp.ErrorCode)
		for _, topic := range resp.Topics {
			for _, p := range topic.Partitions {
				text += fmt.Sprintf(" %s-%d%v%v%v", topic.Topic, p.Partition, p.Replicas, p.AddingReplicas, p.RemovingReplicas)
			}
		}
		return text
	}
	for _, test := range []struct {
		topics []kmsg.ListPartitionReassignmentsRequestTopic
		want   string
	}{
		{nil, "0 a-1[2 1][2][1] b-0[2 1][2][1]"},
		{[]kmsg.ListPartitionReassignmentsRequestTopic{{Topic: "a", Partitions: []int32{0, 1}}, {Topic: "c", Partitions: []int32{0}}}, "0 a-1[2 1][2][1]"},
		{[]kmsg.ListPartitionReassignmentsRequestTopic{}, "0"},
	} {
		if got := list(test.topics); got != test.want {
			t.Errorf("%v: %s, want %s", test.topics, got, test.want)
		}
	}
	w.control.err = kerr.NotController
	if got := list(nil); got != "41" {
		t.Errorf("%s, want error code 41 alone", got)
	}
}
