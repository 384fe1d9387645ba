package controller

import (
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

func deletionOf(assignment ...[]int32) *deletion {
	st := newState()
	st.addPartitions("t", zkmeta.NewTopicAssignment(protocol.TopicID{1}, assignment))
	return newDeletion(st.topics["t"])
}

func replica(partition, broker int32) replicaID {
	return replicaID{protocol.TopicPartition{Topic: "t", Partition: partition}, broker}
}

func TestDeletionSteps(t *testing.T) {
	live := map[int32]bool{1: true, 2: true}
	online := func(id int32, _ protocol.TopicPartition) bool { return live[id] }
	d := deletionOf([]int32{1, 2}, []int32{3})

	if got, want := d.start(online), []replicaID{replica(0, 1), replica(0, 2)}; !slices.Equal(got, want) {
		t.Errorf("deletes %v, want %v", got, want)
	}
	if got := d.start(online); got != nil {
		t.Errorf("the second start deletes %v, want nothing", got)
	}
	d.replicaRemoved(replica(0, 1), true)
	// Broker 2 goes offline before it responds. A late response does not count, because its
	// registration has ended.
	d.replicaOffline(replica(0, 2))
	d.replicaRemoved(replica(0, 2), true)
	if got := d.blockedBy(); !slices.Equal(got, []int32{2, 3}) {
		t.Errorf("blocked by %v, want [2 3]", got)
	}
	// A deleted replica stays deleted, even if its broker goes offline.
	d.replicaOffline(replica(0, 1))

	d.brokerOnline(2)
	if got := d.start(online); !slices.Equal(got, []replicaID{replica(0, 2)}) {
		t.Errorf("deletes %v, want only the replica on broker 2", got)
	}
	d.replicaRemoved(replica(0, 2), true)
	if d.done() {
		t.Error("the deletion is done without broker 3")
	}
	live[3] = true
	d.brokerOnline(3)
	d.start(online)
	d.replicaRemoved(replica(1, 3), false)
	if d.done() || !slices.Equal(d.blockedBy(), []int32{3}) {
		t.Errorf("after a failure: done %v, blocked by %v; want false and [3]", d.done(), d.blockedBy())
	}
	d.brokerOnline(3)
	d.start(online)
	d.replicaRemoved(replica(1, 3), true)
	if !d.done() {
		t.Error("the deletion is not done, although all brokers have responded")
	}
}

// TestDeletionRepeated: a broker says that its disk goes on before its answer arrives that it
// does not.
func TestDeletionRepeated(t *testing.T) {
	online := func(int32, protocol.TopicPartition) bool { return true }
	d := deletionOf([]int32{1, 2})
	d.start(online)
	d.brokerOnline(1)
	d.brokerOnline(2)
	if got := d.start(online); got != nil {
		t.Errorf("deletes %v before the response, want nothing", got)
	}
	d.replicaRemoved(replica(0, 1), false)
	d.replicaRemoved(replica(0, 2), true)
	if got := d.start(online); !slices.Equal(got, []replicaID{replica(0, 1)}) {
		t.Errorf("deletes %v, want the replica on broker 1 again", got)
	}
	d.replicaRemoved(replica(0, 1), false)
	if got := d.blockedBy(); !slices.Equal(got, []int32{1}) {
		t.Errorf("blocked by %v, want [1]", got)
	}
}
