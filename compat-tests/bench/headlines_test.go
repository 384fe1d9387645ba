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

// TestHeadlinesAreMeasured fails if a row of docs/reference/performance.md names a value that no run stores.
func TestHeadlinesAreMeasured(t *testing.T) {
	all := comparisons(storedResults(t), scenarios())
	for _, h := range headlines() {
		if math.IsNaN(find(all, h.figure, h.peer).ours) {
			t.Errorf("the row %q lacks a measurement", h.what)
		}
	}
}
