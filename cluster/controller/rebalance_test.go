package controller

import (
	"fmt"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Each partition has its replicas, its leader and its ISR. want lists those whose
// leadership moves back to the preferred replica.
func TestImbalanced(t *testing.T) {
	type part struct {
		replicas []int32
		leader   int32
		isr      []int32
	}
	at := func(leader int32) part { return part{[]int32{1, 2}, leader, []int32{1, 2}} }
	for _, tt := range []struct {
		name       string
		percentage int32
		partitions []part
		want       []int32
	}{
		{"none", 10, nil, nil},
		{"all have their preferred leader", 10, []part{at(1), at(1)}, nil},
		{"one of two, half allowed", 50, []part{at(1), at(2)}, nil},
		{"one of two, a little less allowed", 49, []part{at(1), at(2)}, []int32{1}},
		{"none allowed", 0, []part{at(1), at(1), at(1), at(2)}, []int32{3}},
		{"all allowed", 100, []part{at(2), at(2)}, nil},
		{"negative percentage", -1, []part{at(1), at(2)}, []int32{1}},
		{"counted by preferred leader", 50, []part{at(1), at(2), {[]int32{2, 1}, 1, []int32{1, 2}}}, []int32{2}},
		{"partitions whose preferred replica is not in sync count, but do not move", 50, []part{at(2), {[]int32{1, 2}, 2, []int32{2}}, at(1)}, []int32{0}},
		{"the preferred leader is offline", 10, []part{{[]int32{9, 2}, 2, []int32{9, 2}}}, nil},
		{"the preferred leader is shutting down", 10, []part{{[]int32{3, 2}, 2, []int32{3, 2}}}, nil},
		{"no replicas", 10, []part{{nil, 2, []int32{2}}}, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newState()
			for id := int32(1); id <= 3; id++ {
				s.brokers[id] = &broker{shuttingDown: id == 3}
			}
			assignment := zkmeta.TopicAssignment{Partitions: map[int32]zkmeta.ReplicaAssignment{}}
			for i, p := range tt.partitions {
				assignment.Partitions[int32(i)] = zkmeta.ReplicaAssignment{Replicas: p.replicas}
			}
			for i, p := range s.addPartitions("t", assignment) {
				s.setState(p, zkmeta.PartitionState{Leader: tt.partitions[i].leader, ISR: tt.partitions[i].isr}, 0)
			}
			var got []int32
			for _, p := range s.imbalanced(tt.percentage) {
				got = append(got, p.Partition)
			}
			if !slices.Equal(got, tt.want) {
				t.Errorf("%v move, want %v", got, tt.want)
			}
		})
	}
	// Topics that are being deleted do not count, and their leaders do not move.
	s := newState()
	s.brokers[1] = &broker{}
	for i := range 4 {
		name := fmt.Sprint("t", i)
		id := protocol.TopicID{byte(i)}
		p := s.addPartitions(name, zkmeta.TopicAssignment{ID: id, Partitions: map[int32]zkmeta.ReplicaAssignment{0: {Replicas: []int32{1, 2}}}})[0]
		s.setState(p, zkmeta.PartitionState{Leader: 2 - int32(i%2), ISR: []int32{1, 2}}, 0)
		if i < 3 {
			s.excludeFromElections(p, statusDeleting)
		}
	}
	if got := s.imbalanced(50); len(got) != 0 {
		t.Errorf("%v move, want none", got)
	}
}
