package main

import (
	"math"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

func storedResults(t *testing.T) *Results {
	t.Helper()
	r, err := readResults(resultsFile(harness.Repository()))
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestRoughly(t *testing.T) {
	for v, want := range map[float64]string{0: "0", 0.406: "0.4", 2.06: "2", 2.16: "2.2", 14.2: "14", 18.2: "18", 0.254: "0.25", 48.1: "50", 96: "100", 3822: "4000"} {
		if got := roughly(v); got != want {
			t.Errorf("%v becomes %s, want %s", v, got, want)
		}
	}
}

// TestRangeComparesEqualWork fails if work that Gracchus skips improves the median of processor time.
func TestRangeComparesEqualWork(t *testing.T) {
	row := func(ratio float64, notes ...string) comparison {
		return comparison{figure: figure{value: cpuPerGB}, other: kafka, ratios: []float64{ratio}, notes: notes}
	}
	wantLines(t, rangeOf([]comparison{row(0.1, "skipped"), row(0.2, "skipped"), row(0.7)}), "do the same work, and their median is 0.70")
}

// TestHeadlinesAreMeasured fails if a row of docs/reference/performance.md names a value that no run stores.
func TestHeadlinesAreMeasured(t *testing.T) {
	all := comparisons(storedResults(t), scenarios())
	for _, h := range headlines() {
		if math.IsNaN(h.in(all).ours) {
			t.Errorf("the row %q lacks a measurement", h.what)
		}
	}
}
