package outages

import (
	"maps"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
)

func atSecond(n int64) time.Time { return time.Unix(1000+n, 0) }

// completeAll completes a step of the client "c" in all lanes.
func completeAll(w *waitBook, operation string, begin, end int64) {
	for i := range runner.ClusterSize {
		w.complete(step{lane{"c", operation, i}, atSecond(begin).UnixMicro()}, atSecond(end))
	}
}

func wantWaits(t *testing.T, got, want results.Values) {
	t.Helper()
	if !maps.Equal(got, want) {
		t.Errorf("the waits are %v, want %v", got, want)
	}
}

func TestWaitUntilTheRepair(t *testing.T) {
	w := newWaitBook()
	w.expect("c", opCommit, opConsume)
	completeAll(w, opCommit, -50, 0)
	w.open(atSecond(0))
	completeAll(w, opConsume, 1, 2)
	completeAll(w, opConsume, 1, 30) // read again
	completeAll(w, opCommit, 1, 8)
	completeAll(w, opCommit, 44, 44)
	if w.behind(atSecond(0)) != nil || w.behind(atSecond(5)) == nil {
		t.Error("the consumer must be behind second 5, and nobody behind second 0")
	}
	wantWaits(t, w.longest(atSecond(45), false), results.Values{"c commit s": 7, "c consume s": 1})
	wantWaits(t, w.longest(atSecond(45), true), results.Values{"c commit s": 7, "c consume s": 44, Unrepaired("c consume s"): 1})
}

func TestOvertakenJobStillWaits(t *testing.T) {
	w := newWaitBook()
	w.expect("c", OpProduce, opJob)
	completeAll(w, OpProduce, 0, 0) // before the queue's start
	completeAll(w, opJob, 1, 1)
	for second := int64(1); second <= 3; second++ {
		completeAll(w, OpProduce, second, second)
	}
	completeAll(w, opJob, 3, 3)
	if w.behind(atSecond(2)) == nil {
		t.Error("nobody waits for the second job")
	}
	completeAll(w, opJob, 2, 32)
	completeAll(w, opJob, 1, 40) // delivered again
	if err := w.behind(atSecond(2)); err != nil {
		t.Error(err)
	}
	wantWaits(t, w.longest(atSecond(40), false), results.Values{"c produce s": 0, "c job s": 30})
}

func TestOverviewShowsTheSlowestClient(t *testing.T) {
	commit := WaitValue(javaClient, opCommit)
	values := results.Values{WaitValue(ProbeAll, OpProduce): 0.1, WaitValue(saramaClient, opConsume): 30, commit: 2}
	c := results.Cell{Rounds: []results.Round{{results.Ours: values}}}
	if got := overviewColumn(c, results.Ours); got != "0.10 (30)" {
		t.Errorf("the column is %q, want 0.10 (30)", got)
	}
	values[Unrepaired(commit)] = 1
	if got := overviewColumn(c, results.Ours); got != "0.10 (>2)" {
		t.Errorf("with a wait until the repair, the column is %q, want 0.10 (>2)", got)
	}
}
