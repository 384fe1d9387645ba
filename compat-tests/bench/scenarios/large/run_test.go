package large

import (
	"errors"
	"io"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/benchtest"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
)

func TestScaleGoesOnAfterAFailure(t *testing.T) {
	b := &runner.Bench{Progress: runner.NewProgress(io.Discard, time.Now), Scale: runner.Scale{Only: regexp.MustCompile("^[^u]")}}
	r := &scaleRun{Bench: b}
	cleaned, saved := false, 0
	b.Save = func() error { saved++; return nil }
	r.share(results.Ours, []string{"fatal", "fine", "unwanted", "never reached"}, func() error {
		b.Cleanup(func() { cleaned = true })
		r.measureCase("fatal", results.Ours, func() (results.Values, error) { b.Fatalf("no start\nits log"); return nil, nil })
		r.measureCase("fine", results.Ours, func() (results.Values, error) { return results.Values{results.Peak: 1}, nil })
		return errors.New("no ZooKeeper")
	})
	var lines []string
	for _, c := range b.Cells {
		lines = append(lines, scaleLine(c))
	}
	want := []string{"fatal: Gracchus failed: no start", "fine: Gracchus; 1.00 peak MB", "never reached: Gracchus failed: no ZooKeeper"}
	if !slices.Equal(lines, want) || !cleaned || saved != len(want) {
		t.Errorf("got %q, cleaned up %v, saved %d times; want %q", lines, cleaned, saved, want)
	}
}

func TestScaleTables(t *testing.T) {
	full := runner.Scales()["full"]
	r := &scaleRun{Bench: &runner.Bench{Progress: runner.NewProgress(io.Discard, time.Now)}, run: results.Run{Scale: full.Name}}
	r.store(groupsCase(5000), results.Ours, results.Values{results.CoreShare: 0.2, results.Resident: 10}, nil)
	r.store(groupsCase(50_000), results.Ours, results.Values{results.CoreShare: 0.4, results.Resident: 130}, nil)
	r.store(exportCase(50_000), results.Ours, nil, errors.New("it hangs"))
	r.store(exportCase(50_000), results.Earlier, results.Values{results.Peak: 911}, nil)
	loads := sideLoads(full.Large)
	for i, test := range []struct {
		ours, kafka float64
		warmUp      results.WarmUp
	}{{5, 1, benchtest.WarmKafka()}, {7, 8, benchtest.WarmKafka()}, {7, 7777, results.WarmUp{Subject: results.Kafka}}} {
		name := loads[i].caseName(loads[i].clients)
		r.WarmUps = []results.WarmUp{test.warmUp}
		r.store(name, results.Ours, results.Values{results.P99: test.ours, results.QuietP99: 2}, nil)
		r.store(name, results.Kafka, results.Values{results.P99: test.kafka}, nil)
	}
	m := results.Measured{Cells: r.Cells}
	benchtest.WantLines(t, scaleTables(m, full),
		"| 50,000 idle groups | cpu % of a core | 0.400 | 0.500 | met |",
		"| 50,000 ÷ 5,000 idle groups | resident MB | 13.0 | – | 12 | **missed** |",
		"| export of 50,000 ACLs | peak MB | failed | 911 | 100 | **missed** |",
		"- export of 50,000 ACLs: Gracchus failed: it hangs",
		"| p99 ms | 5 | 1 | 6 | met |",
		"| p99 ms | 7 | 8 | 6 | met: below Kafka's |",
		"| p99 ms | 7 | not warm | 6 | **missed** |")
	benchtest.WantLines(t, scaleTables(m, runner.Scales()["quick"]), "No run of `scripts/bench quick scale`")
}
