package machine

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/internal/testkit/randomwalk"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// TestWalkWithLosses lets the relay and its targets lose their last records, alone and together, also during a repair.
func TestWalkWithLosses(t *testing.T) {
	randomwalk.Run(t, 8, func(t *testing.T, random *randomwalk.Walk) {
		w := &lossWalk{walk: newWalk(t, random, 0), decided: map[string]bool{}}
		w.keepMS = walkKeepMS
		w.Repeat(1500, w.act)
		w.catchUpView()
		w.machine.TargetsChanged()
		w.finish()
		w.check()
	})
}

const walkKeepMS = 5000

var walkTargets = []string{"checks", "failed", "out", "some", "strict"}

type lossWalk struct {
	*walk
	decided map[string]bool // the ids that have had a decision, also a lost one
}

func (w *lossWalk) act() {
	w.Take(
		randomwalk.Step(100, "work", w.walk.act),
		randomwalk.Step(2, "come to rest", func() { w.commit(w.log.end); w.settle() }),
		randomwalk.Step(1, "elect, and lose nothing", func() {
			t := w.topics[walkTargets[w.Rand.IntN(len(walkTargets))]]
			t.elect(0, nothing)
			t.viewLag++
		}),
		randomwalk.Step(5, "update the view", w.catchUpView),
		randomwalk.Step(1, "a target loses its tail", func() { w.loseForwarded(walkTargets[w.Rand.IntN(len(walkTargets))]) }),
		randomwalk.Step(1, "the relay loses its tail", func() {
			for _, name := range walkTargets {
				if w.Rand.IntN(3) == 0 {
					w.loseForwarded(name)
				}
			}
			w.loseSteps()
		}),
	)
}

func (w *lossWalk) catchUpView() {
	for _, t := range w.topics {
		t.viewLag = 0
	}
}

// loseForwarded lets a target lose some of the batches that are younger than the time for which originals are kept.
func (w *lossWalk) loseForwarded(name string) {
	t := w.topics[name]
	sinceMS := w.now - w.Rand.Int64N(walkKeepMS)
	t.elect([]int64{0, gapOffsets}[w.Rand.IntN(2)], func(b record.Batch) bool { return b.MaxTimestamp() > sinceMS && w.Rand.IntN(3) == 0 })
	t.viewLag = 0
	// The requests to the old leader end with it.
	isForTarget := func(s Send) bool { return s.Target.Topic == name }
	for _, s := range w.sends {
		if isForTarget(s) {
			w.must(w.machine.Sent(Result{Target: s.Target, Outcome: Retry, Err: errors.New("disconnected")}, w.now))
		}
	}
	w.sends = slices.DeleteFunc(w.sends, isForTarget)
	w.late = slices.DeleteFunc(w.late, isForTarget)
}

func (w *lossWalk) loseSteps() {
	for _, r := range w.sent {
		w.decided[r.id] = w.decided[r.id] || r.verb != "" && r.verb != "half"
	}
	cut := w.log.end
	if i := len(w.log.batches) - 1 - w.Rand.IntN(40); i >= 0 {
		cut = w.log.batches[i].BaseOffset()
	}
	for _, b := range w.log.batches { // a gap is synced, and so is the log before its start moves
		if b.IsGap() {
			cut = max(cut, b.NextOffset())
		}
	}
	cut = max(cut, w.log.endAtTrim)
	w.sent = slices.DeleteFunc(w.sent, func(r *sentRecord) bool { return r.offset >= cut })
	w.late = nil
	w.loseTail(cut, []int64{gapOffsets, 3_000_000_000}[w.Rand.IntN(2)])
	w.commit(w.log.end)
}

func (w *lossWalk) check() {
	if len(w.losses) > 0 || w.resent == 0 {
		w.Errorf("%d forwarded records were sent again, and the losses are %v", w.resent, w.losses)
	}
	isImmediate := map[int64]bool{}
	for _, r := range w.sent {
		w.decided[r.id] = w.decided[r.id] || r.verb != "" && r.verb != "half"
		isImmediate[r.offset] = r.verb == "" && r.delayMS == 0
	}
	forwarded := map[int64][]string{}
	for _, name := range walkTargets {
		last := map[int32]int64{}
		for _, c := range w.topics[name].forwarded {
			source, _ := strconv.ParseInt(strings.TrimPrefix(c.header("relay.source"), "in:7:"), 10, 64)
			what := strings.TrimSuffix(name+":"+c.header("relay.error")+c.header("relay.check"), ":")
			if slices.Contains(forwarded[source], what) {
				w.Errorf("offset %d has the forwarded record %s twice", source, what)
			}
			forwarded[source] = append(forwarded[source], what)
			if what != name || !isImmediate[source] {
				continue
			}
			if source < last[c.partition] {
				w.Errorf("%s has offset %d after %d", name, source, last[c.partition])
			}
			last[c.partition] = source
		}
	}
	for _, r := range w.sent {
		if w.decided[r.id] && !isImmediate[r.offset] {
			continue
		}
		want := r.allowed(nil, nil)[0]
		if r.verb == "half" {
			want = fmt.Sprint("checks:1 checks:2 checks:3 ", want)
		}
		if got := strings.Join(forwarded[r.offset], " "); got != want {
			w.Errorf("%+v has the forwarded records %q, want %q", r, got, want)
		}
	}
}
