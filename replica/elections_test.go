package replica

import (
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/logend"
)

func TestDecide(t *testing.T) {
	own := logend.End{Epoch: 3, Offset: 10}
	has := func(epoch int32, offset int64) candidate {
		return candidate{state: responded, end: logend.End{Epoch: epoch, Offset: offset}}
	}
	for _, c := range []struct {
		name   string
		others []candidate
		want   verdict
		broker int32 // to which it is left
	}{
		{"nobody else", nil, electionWon, 0},
		{"others have less", []candidate{has(3, 9), has(2, 50)}, electionWon, 0},
		{"others have the same", []candidate{has(3, 10), has(3, 10)}, electionWon, 0},
		{"another has more", []candidate{has(3, 11), has(3, 9)}, electionDeclined, 2},
		{"another has a later epoch", []candidate{has(3, 9), has(4, 4)}, electionDeclined, 3},
		{"the last has most", []candidate{has(3, 11), has(3, 12)}, electionDeclined, 3},
		{"one has not answered", []candidate{has(3, 9), {}}, electionWaits, 0},
		{"one has more, whatever the others say", []candidate{{}, has(3, 11)}, electionDeclined, 3},
		{"one does not tell", []candidate{{state: refused}, has(3, 9)}, electionDeclined, 2},
		{"one does not tell, and another has more", []candidate{{state: refused}, has(3, 11)}, electionDeclined, 3},
	} {
		for i := range c.others {
			c.others[i].broker = int32(i + 2)
		}
		if got, other := decideElection(own, c.others); got != c.want || got == electionDeclined && other.broker != c.broker {
			t.Errorf("%s: decision %d for broker %d, want %d for broker %d", c.name, got, other.broker, c.want, c.broker)
		}
	}
}

// The broker asks for its roles again when the controller would not elect it once more.
func TestDeclinedElectionIsSettled(t *testing.T) {
	w := newWorld(t)
	both := []cluster.Broker{{ID: self}, {ID: 2}}
	e := newElections(Config{}, w.replicas.shared, w.replicas.table, &w.replicas.events)
	p := w.replicas.table.getOrAdd(t0, func() *Partition { return newPartition(t0, w.replicas.shared) })
	const declined = 5 // the epoch in which this broker was elected
	e.offline[p] = declined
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
		{"nobody leads, and this broker is not in sync", declined + 1, -1, []int32{2}, both[:1], true},
	} {
		if step.isr[0] != self {
			e.offline[p] = declined
		}
		w.view.Apply(cluster.Update{ControllerID: self, Brokers: slices.Clone(step.brokers), Topics: []cluster.TopicUpdate{{Name: "t", ID: tID, Partitions: []cluster.Partition{{Leader: step.leader, LeaderEpoch: step.epoch, ISR: step.isr}}}}})
		if got := e.removeSettled(w.view.Snapshot()); got != step.want {
			t.Errorf("%s: settled %v, want %v", step.name, got, step.want)
		}
	}
	e.offline[p] = declined
	w.replicas.table.remove(t0)
	if e.removeSettled(w.view.Snapshot()) || len(e.offline) > 0 {
		t.Error("the election of a deleted partition is still pending")
	}
}
