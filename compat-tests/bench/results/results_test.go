package results_test

import (
	"math"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/benchtest"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
)

func near(a, b []float64) bool {
	return slices.EqualFunc(a, b, func(a, b float64) bool { return math.Abs(a-b) < 1e-9 })
}

func TestRatios(t *testing.T) {
	c := benchtest.ThreeRounds()
	if got := c.Ratios(results.Ours, results.Kafka, results.CPUPerGB); !near(got, []float64{0.3, 0.5, 2.5}) {
		t.Errorf("ratios %v, want [0.3 0.5 2.5]", got)
	}
	c.Rounds[1] = results.Round{results.Ours: {results.CPUPerGB: 4}}
	if got := c.Ratios(results.Ours, results.Kafka, results.CPUPerGB); !near(got, []float64{0.3, 2.5}) {
		t.Errorf("ratios without Kafka's second round %v, want [0.3 2.5]", got)
	}
	if got := c.Median(results.Ours, results.CPUPerGB); got != 4 {
		t.Errorf("median %v, want 4", got)
	}
}

func TestResultsAreStored(t *testing.T) {
	file := filepath.Join(t.TempDir(), "performance", "results.json")
	if r, err := results.Read(file); err != nil || len(r.Scenarios) != 0 {
		t.Fatalf("before the first run: %v, error %v; want no results", r, err)
	}
	r := &results.Results{}
	r.Put(results.Measured{Scenario: "produce", Run: results.Run{Date: "2026-01-01"}, Cells: []results.Cell{benchtest.ThreeRounds()}})
	fine := benchtest.ThreeRounds()
	fine.Kind, fine.WarmUps = results.RareEvent, []results.WarmUp{benchtest.WarmKafka()}
	fine.Rounds[0][results.Ours][results.CPUPerGB] = 4104.5001 // one more digit would round to another number
	r.Put(results.Measured{Scenario: "consume", Cells: []results.Cell{fine}})
	r.Put(results.Measured{Scenario: "produce", Run: results.Run{Date: "2026-01-02"}, Seconds: 3,
		Cells: []results.Cell{benchtest.ThreeRounds(), {Name: "y"}}})
	if err := r.Write(file); err != nil {
		t.Fatal(err)
	}
	got, err := results.Read(file)
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got, r) {
		t.Errorf("stored %+v\nbut read %+v", r, got)
	}
	if len(got.Scenarios) != 2 || got.Of("produce").Run.Date != "2026-01-02" || len(got.Of("produce").Cells) != 2 {
		t.Errorf("got %+v, want the second run of produce to replace the first", got)
	}
	if c := got.Of("latency").Cell("nothing"); !math.IsNaN(c.Median(results.Ours, results.P99)) {
		t.Errorf("a cell without values has a median: %v", c)
	}
}

func TestOnlyAWarmJVMCounts(t *testing.T) {
	cold := results.WarmUp{Subject: results.Kafka}
	for name, test := range map[string]struct {
		change func(c *results.Cell, w *results.WarmUp)
		counts bool
	}{
		"warm":                       {func(*results.Cell, *results.WarmUp) {}, true},
		"one broker still compiles":  {func(_ *results.Cell, w *results.WarmUp) { w.Compilers[3][1] = 3 }, false},
		"the rounds differ":          {func(_ *results.Cell, w *results.WarmUp) { w.Costs[1] = 4.7 }, false},
		"the costs are missing":      {func(_ *results.Cell, w *results.WarmUp) { clear(w.Costs) }, false},
		"two rounds":                 {func(_ *results.Cell, w *results.WarmUp) { w.Costs, w.Compilers = w.Costs[2:], w.Compilers[2:] }, false},
		"no JVM was watched":         {func(_ *results.Cell, w *results.WarmUp) { w.Compilers[3] = nil }, false},
		"another JVM is warm":        {func(_ *results.Cell, w *results.WarmUp) { w.Subject = results.Kafka4 }, false},
		"one of two warm-ups failed": {func(c *results.Cell, _ *results.WarmUp) { c.WarmUps = append(c.WarmUps, cold) }, false},
		"it compiles again":          {func(c *results.Cell, _ *results.WarmUp) { c.Rounds[0][results.Kafka][results.Compilers] = 3 }, false},
		"the turn was not watched":   {func(c *results.Cell, _ *results.WarmUp) { delete(c.Rounds[0][results.Kafka], results.Compilers) }, false},
		"it compiles during an event": {func(c *results.Cell, _ *results.WarmUp) {
			c.Kind, c.Rounds[0][results.Kafka][results.Compilers] = results.RareEvent, 30
		}, true},
		"an event without a warm-up": {func(c *results.Cell, _ *results.WarmUp) { c.Kind, c.WarmUps = results.RareEvent, nil }, false},
		"a start":                    {func(c *results.Cell, _ *results.WarmUp) { c.Kind, c.WarmUps = results.NewProcess, nil }, true},
	} {
		c := benchtest.WarmCell("", results.CPUPerGB, 1, 4, 1)
		test.change(&c, &c.WarmUps[0])
		if got := c.Proven().Rounds[0]; (got[results.Kafka] != nil) != test.counts || got[results.Ours] == nil || c.Rounds[0][results.Kafka] == nil {
			t.Errorf("%s: of %v, these turns count: %v; want Kafka among them: %t", name, c.Rounds[0], got, test.counts)
		}
	}
}
