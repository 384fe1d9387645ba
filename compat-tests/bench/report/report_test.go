package report

import (
	"math"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/benchtest"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/outages"
)

func TestRoughly(t *testing.T) {
	for v, want := range map[float64]string{0: "0", 0.406: "0.4", 2.06: "2", 2.16: "2.2", 14.2: "14", 18.2: "18", 0.254: "0.25",
		48.1: "50", 96: "100", 3822: "4000"} {
		if got := roughly(v); got != want {
			t.Errorf("%v becomes %s, want %s", v, got, want)
		}
	}
}

// TestRangeComparesEqualWork fails if work that Gracchus skips improves the median of processor time.
func TestRangeComparesEqualWork(t *testing.T) {
	row := func(ratio float64, notes ...string) comparison {
		return comparison{figure: figure{value: results.CPUPerGB}, other: results.Kafka, ratios: []float64{ratio}, notes: notes}
	}
	benchtest.WantLines(t, rangeOf([]comparison{row(0.1, "skipped"), row(0.2, "skipped"), row(0.7)}), "do the same work, and their median is 0.70")
}

// TestHeadlinesAreMeasured fails if a row of docs/reference/performance.md names a value that no run stores.
func TestHeadlinesAreMeasured(t *testing.T) {
	all := allComparisons(benchtest.StoredResults(t, results.File))
	for _, h := range headlines() {
		if math.IsNaN(h.in(all).ours) {
			t.Errorf("the row %q lacks a measurement", h.what)
		}
	}
}

func allComparisons(r *results.Results) (all []comparison) {
	for _, m := range r.Scenarios {
		all = append(all, comparisons(r, m.Scenario)...)
	}
	return all
}

func TestWaitsAreNoComparisons(t *testing.T) {
	waits := results.Cell{Kind: results.ClientWaits, Rounds: []results.Round{{results.Ours: {"wait": 1}, results.Kafka: {"wait": 2}}}}
	if all := allComparisons(&results.Results{Scenarios: []results.Measured{{Scenario: outages.Name, Cells: []results.Cell{waits}}}}); len(all) > 0 {
		t.Errorf("the waits count as comparisons: %v", all)
	}
}

func TestSpread(t *testing.T) {
	for want, ratios := range map[string][]float64{"–": nil, "0.013": {0.0132}, "0.25": {0.25}, "0.30 (0.20–4.00)": {4, 0.2, 0.3},
		"12.0": {12}, "0.00 (0.00–0.0010)": {-0.001, -0.002, 0.00104}} {
		if got := spread(ratios); got != want {
			t.Errorf("%v is shown as %s, not %s", ratios, got, want)
		}
	}
}

func TestBetweenMarkers(t *testing.T) {
	page := "# Page\n<!-- aims: written by scripts/bench report -->\nold\n<!-- end of aims -->\nrest\n"
	want := "# Page\n<!-- aims: written by scripts/bench report -->\n\nnew\n\n<!-- end of aims -->\nrest\n"
	for range 2 { // the second call replaces the output of the first
		var err error
		if page, err = between(page, "aims", "new\n"); err != nil || page != want {
			t.Fatalf("error %v, page\n%s\nwant\n%s", err, page, want)
		}
	}
	for _, broken := range []string{"", strings.Replace(page, "end of aims", "end", 1), strings.Replace(page, "aims: ", "", 1)} {
		if _, err := between(broken, "aims", "new"); err == nil || !strings.Contains(err.Error(), "aims") {
			t.Errorf("a page without both markers: error %v, want one that names the marker\n%s", err, broken)
		}
	}
}

func TestRangeCountsClearLosses(t *testing.T) {
	row := func(value string, ratios ...float64) comparison {
		return comparison{figure: figure{value: value}, other: results.Kafka, ratios: ratios}
	}
	benchtest.WantLines(t, rangeOf([]comparison{
		row(results.CPUPerGB, 0.9, 1.1, 1.2), row(results.CPUPerGB, 1.1, 1.2), row(results.Rate, 0.8, 0.9, 1.1),
		row(results.Rate, 0.8, 0.9), row(results.Rate, 2, 3), row(results.Rate, 2, 3),
	}), "ahead in 4 of all 6 figures", "In 2 of these,")
}

func TestStoredReadmeRunIsComplete(t *testing.T) {
	r := benchtest.StoredResults(t, results.ReadmeFile)
	all := allComparisons(r)
	for _, h := range readmeHeadlines() {
		if len(h.in(all).ratios) == 0 {
			t.Errorf("the row %q lacks a comparison with a warm Kafka", h.what)
		}
	}
	first := r.Of(outages.Name).Run
	for _, m := range r.Scenarios {
		if m.Run.CPU != first.CPU || m.Run.Gracchus != first.Gracchus {
			t.Errorf("%s is from %v, and the outages are from %v", m.Scenario, m.Run, first)
		}
	}
}
