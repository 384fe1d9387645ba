package main

import (
	"errors"
	"io"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/benchtest"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/report"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/outages"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/single"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
)

// measuredOn returns a latency and a processor time of Gracchus and Kafka, and a crash of Gracchus.
func measuredOn(cpu string, ourP99, kafkaP99, cpuShare float64) *results.Results {
	waits := results.Values{outages.WaitValue(outages.ProbeAll, outages.OpProduce): 0.1, outages.WaitValue(outages.FranzClient, outages.OpProduce): 2}
	run, r := results.Run{CPU: cpu}, &results.Results{}
	r.Put(results.Measured{Scenario: outages.Name, Run: run, Cells: []results.Cell{{Name: outages.CellName(outages.CrashEvent,
		results.Ours), Kind: results.ClientWaits, Rounds: []results.Round{{results.Ours: waits}}}}})
	r.Put(results.Measured{Scenario: "latency", Run: run,
		Cells: []results.Cell{benchtest.WarmCell(workload.LatencyCell, results.P99, ourP99, kafkaP99, 1)}})
	r.Put(results.Measured{Scenario: "produce", Run: run,
		Cells: []results.Cell{benchtest.WarmCell(single.ProduceCell(workload.SmallBatch, "none"), results.CPUPerGB, cpuShare, 1, 1)}})
	return r
}

func TestReadmeShowsOneRunAndARange(t *testing.T) {
	beside := func(stored *results.Results) string {
		return readPage(t, reportWithReadmeRun(t, stored, measuredOn("this one", 1, 4, 0.6)), report.ReadmePage)
	}
	benchtest.WantLines(t, beside(measuredOn("another one", 3, 20, 0.3)),
		"take writes again after 0.1 s", "wait about 2 s", "from 30 to 60 %", "its p99 is 1 ms, and Kafka's is 4 ms (3 and 20 ms on another machine)")
	benchtest.WantLines(t, beside(measuredOn("this one", 3, 20, 0.3)), "from 30 to 60 %", "and Kafka's is 4 ms.\n")
}

func TestReadmeRunIsSavedOnlyAsAWhole(t *testing.T) {
	latency := runner.Scenario{Name: "latency", Run: func(b *runner.Bench) error {
		b.Add(benchtest.WarmCell(workload.LatencyCell, results.P99, 7, 9, 1))
		return nil
	}}
	broken := runner.Scenario{Name: "produce", Run: func(*runner.Bench) error { return errors.New("broken") }}
	root := reportWithReadmeRun(t, &results.Results{}, measuredOn("this one", 1, 4, 0.6))

	c := command{name: "readme", Plan: runner.Plan{Scenarios: []runner.Scenario{latency, broken}}}
	if err := measureAndPrint(c, root, io.Discard); err == nil {
		t.Error("a run with a broken scenario has no error")
	}
	benchtest.WantLines(t, readPage(t, root, report.ReadmePage), "its p99 is 1 ms")

	c.Scenarios = []runner.Scenario{latency}
	if err := measureAndPrint(c, root, io.Discard); err != nil {
		t.Fatal(err)
	}
	benchtest.WantLines(t, readPage(t, root, report.ReadmePage), "its p99 is 7 ms")
}
