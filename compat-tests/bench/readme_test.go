package main

import (
	"errors"
	"io"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

func storedReadmeRun(t *testing.T) *Results {
	t.Helper()
	r, err := readResults(readmeResultsFile(harness.Repository()))
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// measuredOn returns a latency and a processor time of Gracchus and Kafka, and a crash of Gracchus.
func measuredOn(cpu string, ourP99, kafkaP99, cpuShare float64) *Results {
	waits := Values{waitValue(probeAll, opProduce): 0.1, waitValue(libraries[0], opProduce): 2}
	run, r := Run{CPU: cpu}, &Results{}
	r.put(Measured{Scenario: outages, Run: run, Cells: []Cell{{Name: outageCell(crashEvent, ours), Kind: clientWaits, Rounds: []Round{{ours: waits}}}}})
	r.put(Measured{Scenario: "latency", Run: run, Cells: []Cell{warmCell(latencyCell, p99, ourP99, kafkaP99, 1)}})
	r.put(Measured{Scenario: "produce", Run: run, Cells: []Cell{warmCell(produceHeadline.cell, cpuPerGB, cpuShare, 1, 1)}})
	return r
}

func TestReadmeShowsOneRunAndARange(t *testing.T) {
	readmeRun := measuredOn("this one", 1, 4, 0.6)
	wantLines(t, compareMachines(readmeRun, measuredOn("another one", 3, 20, 0.3)).reasons(),
		"take writes again after 0.1 s", "wait up to 2 s", "it is 30 to 60 %", "its p99 is 1 ms, and Kafka's is 4 ms (3 and 20 ms on another machine)")
	wantLines(t, compareMachines(readmeRun, measuredOn("this one", 3, 20, 0.3)).reasons(), "it is 60 to 60 %", "(– and – ms on another machine)")
}

func TestReadmeRunIsSavedOnlyAsAWhole(t *testing.T) {
	latency := scenario{name: "latency", run: func(b *bench) error { b.add(warmCell(latencyCell, p99, 7, 9, 1)); return nil }}
	broken := scenario{name: "produce", run: func(*bench) error { return errors.New("broken") }}
	root := reportWithReadmeRun(t, &Results{}, measuredOn("this one", 1, 4, 0.6))

	if err := measureAndPrint(command{name: "readme", scenarios: []scenario{latency, broken}}, root, io.Discard); err == nil {
		t.Error("a run with a broken scenario has no error")
	}
	wantLines(t, readPage(t, root, readme), "its p99 is 1 ms")

	if err := measureAndPrint(command{name: "readme", scenarios: []scenario{latency}}, root, io.Discard); err != nil {
		t.Fatal(err)
	}
	wantLines(t, readPage(t, root, readme), "its p99 is 7 ms")
}

func TestStoredReadmeRunIsComplete(t *testing.T) {
	r := storedReadmeRun(t)
	all := comparisons(r, scenarios())
	for _, h := range readmeHeadlines() {
		if len(h.in(all).ratios) == 0 {
			t.Errorf("the row %q lacks a comparison with a warm Kafka", h.what)
		}
	}
	first := r.of(outages).Run
	for _, m := range r.Scenarios {
		if m.Run.CPU != first.CPU || m.Run.Gracchus != first.Gracchus {
			t.Errorf("%s is from %v, and the outages are from %v", m.Scenario, m.Run, first)
		}
	}
}
