package sysmon

import (
	"runtime"
	"testing"
	"time"
)

// The goroutine ends when there are no more calls, and leaves the number of processors as it was.
func TestNapWhileBusy(t *testing.T) {
	before := runtime.GOMAXPROCS(0)
	var m napControl
	m.napping.Store(true)
	m.napWhileBusy(2 * napDuration)
	if m.napping.Load() {
		t.Error("napping is still set after the end")
	}
	if now := runtime.GOMAXPROCS(0); now != before {
		t.Errorf("Go uses %d processors, want %d as before", now, before)
	}
}

func TestSpare(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	var r reservation
	for _, step := range []struct {
		inUse float64
		want  int
	}{{0.1, 5}, {2.3, 5}, {2.5, 4}, {4, 4}, {1, 5}, {overloaded, 4}} {
		got := r.adjust(step.inUse)
		if now := runtime.GOMAXPROCS(0); now != step.want || got != (step.want == 5) {
			t.Errorf("with %v processors in use: %d processors, spare %v; want %d", step.inUse, now, got, step.want)
		}
	}
}

func TestLimitOutlastsARecount(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	defer LimitProcessors(0)
	t.Setenv("GOMAXPROCS", "")
	LimitProcessors(8)
	if got := Processors(); got != 4 {
		t.Errorf("%d processors below the limit, want 4 as before", got)
	}
	LimitProcessors(1)
	if got := Processors(); got != 1 {
		t.Errorf("%d processors, want the limit of 1", got)
	}
	r := reservation{countedAt: time.Now().Add(-2 * recountAfter)}
	r.remove()
	if got := Processors(); got != 1 {
		t.Errorf("%d processors after a recount, want the limit of 1", got)
	}
}

// The processor for the naps does not count.
func TestProcessors(t *testing.T) {
	want := runtime.GOMAXPROCS(0)
	if !extraProcessor.adjust(0) {
		t.Fatal("an idle process has no processor for the naps")
	}
	defer extraProcessor.adjust(overloaded)
	if got := Processors(); got != want {
		t.Errorf("%d processors while there is one more for the naps, want %d", got, want)
	}
}
