package main

import (
	"math"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
)

func threeRounds() Cell {
	return Cell{Name: "x", Rounds: []Round{
		{ours: {cpuPerGB: 3}, kafka: {cpuPerGB: 10}, theFloor: {cpuPerGB: 1}},
		{ours: {cpuPerGB: 4}, kafka: {cpuPerGB: 8}, theFloor: {cpuPerGB: 2}},
		{ours: {cpuPerGB: 5}, kafka: {cpuPerGB: 2}, theFloor: {cpuPerGB: 2}},
	}}
}

func near(a, b []float64) bool {
	return slices.EqualFunc(a, b, func(a, b float64) bool { return math.Abs(a-b) < 1e-9 })
}

func TestRatios(t *testing.T) {
	c := threeRounds()
	if got := c.ratios(ours, kafka, cpuPerGB); !near(got, []float64{0.3, 0.5, 2.5}) {
		t.Errorf("ratios %v, want [0.3 0.5 2.5]", got)
	}
	if got := c.ratio(ours, kafka, cpuPerGB); got != 0.5 {
		t.Errorf("ratio %v, want 0.5", got)
	}
	c.Rounds[1] = Round{ours: {cpuPerGB: 4}}
	if got := c.ratios(ours, kafka, cpuPerGB); !near(got, []float64{0.3, 2.5}) {
		t.Errorf("ratios without Kafka's second round %v, want [0.3 2.5]", got)
	}
	if got := c.median(ours, cpuPerGB); got != 4 {
		t.Errorf("median %v, want 4", got)
	}
}

func TestResultsAreStored(t *testing.T) {
	file := filepath.Join(t.TempDir(), "performance", "results.json")
	if r, err := readResults(file); err != nil || len(r.Scenarios) != 0 {
		t.Fatalf("before the first run: %v, error %v; want no results", r, err)
	}
	r := &Results{}
	r.put(Measured{Scenario: "produce", Run: Run{Date: "2026-01-01"}, Cells: []Cell{threeRounds()}})
	fine := threeRounds()
	fine.Kind, fine.WarmUps = rareEvent, []WarmUp{warmKafka()}
	fine.Rounds[0][ours][cpuPerGB] = 4104.5001 // one more digit would round to another number
	r.put(Measured{Scenario: "consume", Cells: []Cell{fine}})
	r.put(Measured{Scenario: "produce", Run: Run{Date: "2026-01-02"}, Seconds: 3, Cells: []Cell{threeRounds(), {Name: "y"}}})
	if err := r.write(file); err != nil {
		t.Fatal(err)
	}
	got, err := readResults(file)
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got, r) {
		t.Errorf("stored %+v\nbut read %+v", r, got)
	}
	if len(got.Scenarios) != 2 || got.of("produce").Run.Date != "2026-01-02" || len(got.of("produce").Cells) != 2 {
		t.Errorf("got %+v, want the second run of produce to replace the first", got)
	}
	if c := got.of("latency").cell("nothing"); !math.IsNaN(c.median(ours, p99)) {
		t.Errorf("a cell without values has a median: %v", c)
	}
}

func TestPartialRunKeepsTheOtherCells(t *testing.T) {
	rounds := threeRounds().Rounds
	r := &Results{}
	r.put(Measured{Scenario: "produce", Run: Run{Date: "2026-01-01"}, Cells: []Cell{
		{Name: "a", Rounds: rounds}, {Name: "b", Rounds: rounds}, {Name: "c", Rounds: rounds},
	}})
	r.keepCells("produce")
	r.put(Measured{Scenario: "produce", Run: Run{Date: "2026-01-02"}, Cells: []Cell{{Name: "b", Rounds: rounds}}})
	r.keepCells("produce")
	r.put(Measured{Scenario: "produce", Run: Run{Date: "2026-01-03"}, Cells: []Cell{{Name: "c", Rounds: rounds}}})

	m := r.of("produce")
	var got []string
	for _, c := range m.Cells {
		got = append(got, c.Name+" "+m.runOf(c).Date)
	}
	if want := []string{"a 2026-01-01", "b 2026-01-02", "c 2026-01-03"}; !slices.Equal(got, want) {
		t.Errorf("the cells and their dates are %q, want %q", got, want)
	}
	wantLines(t, runsOf(r, scenarios()), "- produce (a): 2026-01-01", "- produce (b): 2026-01-02", "- produce (c): 2026-01-03")
}
