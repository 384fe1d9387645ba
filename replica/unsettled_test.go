package replica

import (
	"cmp"
	"errors"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// The periodic checks see a leader only while a follower or the high watermark is behind.
func TestOnlyUnsettledLeadersAreChecked(t *testing.T) {
	w := newWorld(t)
	expect := func(when string, want ...*Partition) {
		t.Helper()
		got := w.replicas.unsettledLeaders()
		if listed := len(w.replicas.shared.unsettled.list()); !slices.Equal(got, want) || listed != len(want) {
			t.Errorf("%s, %d partitions are checked and %d stay listed; want %d", when, len(got), listed, len(want))
		}
	}
	w.leads(protocol.TopicPartition{Topic: "alone"}, 0)
	p := w.leads(t0, 0, self, 2)
	expect("before the first fetch", p)
	mustRead(t, p, fetchOf(2, 0, 7))
	expect("after it")
	mustAppend(t, p, produce, batch(t, 0, 2))
	expect("after an append", p)
	mustRead(t, p, fetchOf(2, 2, 7))
	expect("after it is replicated")
	mustRead(t, p, fetchOf(2, 1, 8))
	expect("after the follower has lost a record", p)

	w.apply(RoleChange{Partition: t0, TopicID: tID, Leader: self, LeaderEpoch: 1, PartitionEpoch: 1, Replicas: []int32{self, 2}, ISR: []int32{self}})
	expect("while the follower is down")
	mustRead(t, p, fetchOf(2, 2, 9))
	expect("until it has joined the ISR", p)
	w.follows(2)
	expect("as a follower")
}

// A mirror's change can fail after it has appended some records. No periodic check would commit them.
func TestFailedChangeOfALogIsCommitted(t *testing.T) {
	w := newWorld(t)
	p := w.leads(t0, 0)
	mustAppend(t, p, produce, batch(t, 0, 1))
	w.replicas.unsettledLeaders()
	failure := errors.New("the second batch is refused")
	err := Leadership{partition: p}.changeLog(&p.roleState.logMu, func(r *role) error {
		_, err := r.log.AppendAsLeader(batch(t, 0, 2), r.leaderEpoch, record.Coordinator)
		return cmp.Or(err, failure)
	})
	if hw := p.roleState.Load().log.HighWatermark(); !errors.Is(err, failure) || hw != 3 {
		t.Errorf("the high watermark is %d after the error %v, want 3 after %v", hw, err, failure)
	}
}
