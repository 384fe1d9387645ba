package moves

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/admintest"
	"github.com/gracchus-mq/gracchus/cli/moves/plan"
)

func TestListKeepsTheOperatorsEntries(t *testing.T) {
	for _, operator := range []string{"", "0:1", "0:1,3:2"} {
		got, moved, marked := splitList(joinList(operator, []string{"0:1", "5:4"}))
		if got != operator || !marked || !slices.Equal(moved, []string{"0:1", "5:4"}) {
			t.Errorf("%q comes back as %q, with %v", operator, got, moved)
		}
	}
	if got, _, _ := splitList(joinList("0:1", []string{"5:4"}) + ", 7:7"); got != "0:1,7:7" {
		t.Errorf("with an entry that was appended during the move: %q", got)
	}
}

// Clusters have these names, so they must not change.
func TestNamesOfNotes(t *testing.T) {
	for name, want := range map[string]note{
		"gracchus.moves.restore/broker/3/leader/1000":    {"broker", "3", "leader", "1000"},
		"gracchus.moves.restore/topic/a.b/follower/":     {"topic", "a.b", "follower", ""},
		"gracchus.moves.restore/broker/three/leader/100": {},
		"log.retention.ms": {},
	} {
		if got, ok := parseNote(name); ok != (want != note{}) || ok && (got != want || got.name() != name) {
			t.Errorf("%s is %+v, %v", name, got, ok)
		}
	}
}

func TestCancelKeepsTheMinimumISR(t *testing.T) {
	m := plan.Move{From: []int32{1, 2}, To: []int32{1, 3, 4}}
	for _, test := range []struct {
		isr  []int32
		want bool
	}{{[]int32{1, 2, 3}, false}, {[]int32{1}, false}, {[]int32{1, 3}, true}, {[]int32{3}, true}} {
		if got := needsNewReplicas(plan.Partition{ISR: test.isr, MinISR: 2}, m); got != test.want {
			t.Errorf("with the ISR %v: %v", test.isr, got)
		}
	}
}

func TestProgress(t *testing.T) {
	id := plan.ID{Topic: "a"}
	s := &State{
		Brokers:    []*Broker{{Broker: plan.Broker{ID: 1}}, {Broker: plan.Broker{ID: 2, Free: 69}, Logs: []Log{{id, 30}}}},
		Partitions: []plan.Partition{{ID: id, Leader: 1, ISR: []int32{1}, Bytes: 100}},
	}
	got := progressOf(s, []plan.Move{{ID: id, From: []int32{1}, To: []int32{2, 3}}})
	if got.BytesLeft != 170 || got.Moves[0].Bytes != 200 || !slices.Equal(got.WaitingFor, []int32{3}) || !slices.Equal(got.NoRoom, []int32{2}) {
		t.Errorf("the progress is %+v", got)
	}
}

func TestSpeed(t *testing.T) {
	var s Speed
	start := time.Now()
	s.Add(start, 1000)
	if rate, left, stalled := s.Add(start.Add(10*time.Second), 900); rate != 10 || left != 91*time.Second || stalled {
		t.Errorf("%d bytes a second, %v left, stalled: %v", rate, left, stalled)
	}
	if _, left, stalled := s.Add(start.Add(80*time.Second), 950); left != 0 || !stalled {
		t.Errorf("after a minute without progress: %v left, stalled: %v", left, stalled)
	}
}

// A cancellation that the controller refuses must not keep the moves of later requests running.
func TestCancellationGoesOnAfterARefusal(t *testing.T) {
	var sent atomic.Int64
	mock := &admintest.Cluster{Size: admintest.Size{Brokers: 1}, Hook: func(_ int, req kmsg.Request) {
		if req, ok := req.(*kmsg.AlterPartitionAssignmentsRequest); ok {
			sent.Add(int64(len(req.Topics[0].Partitions)))
		}
	}}
	defer mock.Stop()
	if err := mock.Start(); err != nil {
		t.Fatal(err)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(mock.Address()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	moves := make([]plan.Move, movesPerRequest+1)
	mover := NewMover(Cluster{Client: client, Timeout: time.Minute})
	err = mover.sendCancellations(t.Context(), moves)
	if !refused(err) || sent.Load() != int64(len(moves)) {
		t.Errorf("%d of %d cancellations were sent: %v", sent.Load(), len(moves), err)
	}

	// A failed start must not claim that such moves are cancelled.
	err = mover.throttleAndAssign(t.Context(), []plan.Move{{From: []int32{1}, To: []int32{2}}}, 0)
	if err == nil || !strings.Contains(err.Error(), "may be left") {
		t.Errorf("a start whose undo is refused: %v", err)
	}
}
