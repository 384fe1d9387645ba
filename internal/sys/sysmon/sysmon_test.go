package sysmon

import (
	"testing"
	"time"
)

func TestCount(t *testing.T) {
	var m monitor
	asked := 0
	for range 4 * manyCalls {
		if m.count() {
			asked++
		}
	}
	if asked != 0 {
		t.Errorf("asked %d times before Enable, want never", asked)
	}
	m.enabled.Store(true)
	for range 4 * manyCalls {
		if m.count() {
			asked++
		}
	}
	if asked != 4 {
		t.Errorf("asked %d times in %d calls, want 4", asked, 4*manyCalls)
	}
}

func TestMustNap(t *testing.T) {
	var m monitor
	at := time.Hour
	for _, step := range []struct {
		after time.Duration
		want  bool
		why   string
	}{
		{0, false, "the first calls"},
		{manyWithin, false, "too few calls"},
		{manyWithin - 1, true, "many calls"},
		{1, false, "the goroutine runs already"},
	} {
		at += step.after
		if got := m.mustNap(at); got != step.want {
			t.Errorf("%s: %v, want %v", step.why, got, step.want)
		}
	}
}
