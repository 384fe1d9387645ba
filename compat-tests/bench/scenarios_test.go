package main

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/crowd"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/process"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/report"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/manybrokers"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/outages"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/single"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

func TestMain(m *testing.M) {
	process.ServeIfAsked(helpers)
	os.Exit(m.Run())
}

// mayBeZero are the values that a tiny turn may be too short for. For example, the kernel adds up the processor time
// of a running thread only every few milliseconds.
var mayBeZero = []string{
	results.CPUPerMinute, "grown MB", results.GrownPerConnection, "live heap B/timer", "live heap B/job", "resident B/timer",
	"live heap B/id", "resident B/id", "cpu ms beyond heartbeats", results.CPUPerBatch,
	results.CoresBusy, crowd.SwitchesPerRequest, results.CoreShare,
	"cpu % of a core, a broker", "cpu % of a core, a broker among 3", "times that among 3", "cpu ms/request",
	"cpu ms/request without fail-over", "times that without fail-over",
	"requests to ZooKeeper, total/brokers", "requests to ZooKeeper, median broker",
	"missing lags", "broken connections", "responses/s of a client", "cpu ms/min beyond idle", "cpu ms/min without the scrubber",
}

// TestAllScenarios runs every scenario at the smallest scale, without Kafka. The scenario outages has its own test.
// The simulation is left out, because it would compile the tests of package broker once more.
func TestAllScenarios(t *testing.T) {
	harness.Fetch(t, "kafka") // the clusters use Apache ZooKeeper
	c := runner.Plan{Scale: runner.Scales()["tiny"], Scenarios: scenarios(), WithoutKafka: true}
	c.Scenarios = slices.DeleteFunc(c.Scenarios, func(s runner.Scenario) bool {
		return s.Name == outages.Name || s.Name == manybrokers.SimulatedName
	})
	var out bytes.Buffer
	r, kept := &results.Results{}, 0
	err := runner.Measure(c, r, runner.NewProgress(&out, time.Now), func() error { kept++; return nil })
	if err != nil {
		t.Fatalf("%v\n%s", err, out.String())
	}
	if kept != len(c.Scenarios) {
		t.Errorf("results were stored %d times, want %d", kept, len(c.Scenarios))
	}
	for _, s := range c.Scenarios {
		m := r.Of(s.Name)
		if len(m.Cells) == 0 {
			t.Errorf("%s has no cells", s.Name)
		}
		for _, cell := range m.Cells {
			if len(cell.Rounds) == 0 || len(cell.Rounds[0][results.Ours]) == 0 {
				t.Errorf("%s, %s: nothing was measured", s.Name, cell.Name)
			}
			for name, value := range cell.Rounds[0][results.Ours] {
				if value <= 0 && !slices.Contains(mayBeZero, name) {
					t.Errorf("%s, %s: %s is %v, want more than 0", s.Name, cell.Name, name, value)
				}
			}
		}
	}
	for _, scenario := range []string{"produce", "consume"} {
		for _, cell := range r.Of(scenario).Cells {
			if floor := cell.Median(results.Floor, results.CPUPerGB); !(floor > 0) {
				t.Errorf("%s, %s: the floor is %v, want more than 0", scenario, cell.Name, floor)
			}
		}
	}
	for _, cell := range r.Of("tls").Cells {
		for what, value := range map[string]string{"produce": results.CPUPerGB, "connections": single.CPUPer1000} {
			if floor := cell.Median(results.Floor, value); strings.HasPrefix(cell.Name, what) && !(floor > 0) {
				t.Errorf("tls, %s: the floor is %v, want more than 0", cell.Name, floor)
			}
		}
	}
	if text := report.Summary(r, c.Scenarios); !strings.Contains(text, "| many-clients: "+single.WideRequests) {
		t.Errorf("the summary lacks the aims:\n%s", text)
	}
}
