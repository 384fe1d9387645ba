package replica

import (
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// The broker asks for its roles again when the controller would not elect it once more.
func TestDeclinedElectionIsSettled(t *testing.T) {
	w := newWorld(t)
	both := []cluster.Broker{{ID: self}, {ID: 2}}
	e := newElections(Config{}, w.replicas.shared, w.replicas.table, &w.replicas.events)
	p := w.replicas.table.getOrAdd(t0, func() *Partition { return newPartition(t0, w.replicas.shared) })
	const declined = 5 // the epoch in which this broker was elected
	e.offlineEpochs[p] = declined
	mustAskForRoles := func() bool {
		e.mustAskForRoles = false
		e.removeSettled(w.view.Snapshot())
		return e.mustAskForRoles
	}
	for _, step := range []struct {
		name    string
		epoch   int32
		leader  int32
		isr     []int32
		brokers []cluster.Broker
		want    bool
	}{
		{"the previous leader is still known", declined - 1, 2, []int32{self, 2}, both, false},
		{"nobody leads", declined + 1, -1, []int32{self, 2}, both, false},
		{"this broker leads, they think", declined, self, []int32{self, 2}, both, false},
		{"a dead broker leads", declined + 1, 2, []int32{self, 2}, both[:1], false},
		{"another leads", declined + 1, 2, []int32{self, 2}, both, true},
		{"it has been settled", declined + 1, 2, []int32{self, 2}, both, false},
		{"nobody leads, and the other member is dead", declined + 1, -1, []int32{self, 2}, both[:1], true},
		{"nobody leads, and this broker is not in sync", declined + 1, -1, []int32{2}, both[:1], true},
	} {
		if step.want {
			e.offlineEpochs[p] = declined
		}
		w.view.Apply(cluster.Update{ControllerID: self, Brokers: slices.Clone(step.brokers), Topics: []cluster.TopicUpdate{{Name: "t", ID: tID, Partitions: []cluster.Partition{{Leader: step.leader, LeaderEpoch: step.epoch, ISR: step.isr}}}}})
		if got := mustAskForRoles(); got != step.want {
			t.Errorf("%s: settled %v, want %v", step.name, got, step.want)
		}
	}
	e.offlineEpochs[p] = declined
	w.replicas.table.remove(t0)
	if mustAskForRoles() || len(e.offlineEpochs) > 0 {
		t.Error("the election of a deleted partition is still pending")
	}
}

// A leader that was cut off has not heard that others have led since. Its log lacks their records.
func TestUncleanElectionOfAFormerLeader(t *testing.T) {
	w := newWorld(t)
	e := newElections(Config{}, w.replicas.shared, w.replicas.table, &w.replicas.events)
	p := w.leads(t0, 5)
	mustAppend(t, p, produce, batch(t, 1, 3))
	current := p.roleState.Load()
	for epoch, wantEnd := range map[int32]int64{6: 0, 7: 3 + 2*record.GuessedGapOffsets} {
		c := RoleChange{Partition: t0, Leader: self, LeaderEpoch: epoch, Replicas: []int32{self, 2}, ISR: []int32{self}, Recovering: true}
		if gap := e.gapWithoutAsking(current.log, &c, current); gap.To != wantEnd {
			t.Errorf("epoch %d: the gap ends at %d, want %d", epoch, gap.To, wantEnd)
		}
	}
}
