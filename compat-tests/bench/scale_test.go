package main

import (
	"errors"
	"io"
	"regexp"
	"slices"
	"testing"
	"time"
)

func TestScaleGoesOnAfterAFailure(t *testing.T) {
	b := &bench{progress: newProgress(io.Discard, time.Now), scale: scale{only: regexp.MustCompile("^[^u]")}}
	r := &scaleRun{bench: b}
	cleaned, saved := false, 0
	b.save = func() error { saved++; return nil }
	r.share(ours, []string{"fatal", "fine", "unwanted", "never reached"}, func() error {
		b.Cleanup(func() { cleaned = true })
		r.measureCase("fatal", ours, func() (Values, error) { b.Fatalf("no start\nits log"); return nil, nil })
		r.measureCase("fine", ours, func() (Values, error) { return Values{peak: 1}, nil })
		return errors.New("no ZooKeeper")
	})
	var lines []string
	for _, c := range b.cells {
		lines = append(lines, scaleLine(c))
	}
	want := []string{"fatal: Gracchus failed: no start", "fine: Gracchus; 1.00 peak MB", "never reached: Gracchus failed: no ZooKeeper"}
	if !slices.Equal(lines, want) || !cleaned || saved != len(want) {
		t.Errorf("got %q, cleaned up %v, saved %d times; want %q", lines, cleaned, saved, want)
	}
}

func TestScaleTables(t *testing.T) {
	full := scales()["full"]
	r := &scaleRun{bench: &bench{progress: newProgress(io.Discard, time.Now)}, run: Run{Scale: full.name}}
	r.store(groupsCase(5000), ours, Values{coreShare: 0.2, resident: 10}, nil)
	r.store(groupsCase(50_000), ours, Values{coreShare: 0.4, resident: 130}, nil)
	r.store(exportCase(50_000), ours, nil, errors.New("it hangs"))
	r.store(exportCase(50_000), earlier, Values{peak: 911}, nil)
	loads := full.large.sideLoads()
	for i, test := range []struct {
		ours, kafka float64
		warmUp      WarmUp
	}{{5, 1, warmKafka()}, {7, 8, warmKafka()}, {7, 7777, WarmUp{Subject: kafka}}} {
		name := loads[i].caseName(loads[i].clients)
		r.warmUps = []WarmUp{test.warmUp}
		r.store(name, ours, Values{p99: test.ours, quietP99: 2}, nil)
		r.store(name, kafka, Values{p99: test.kafka}, nil)
	}
	m := Measured{Cells: r.cells}
	wantLines(t, scaleTables(m, full),
		"| 50,000 idle groups | cpu % of a core | 0.400 | 0.500 | met |",
		"| 50,000 ÷ 5,000 idle groups | resident MB | 13.0 | – | 12 | **missed** |",
		"| export of 50,000 ACLs | peak MB | failed | 911 | 100 | **missed** |",
		"- export of 50,000 ACLs: Gracchus failed: it hangs",
		"| p99 ms | 5 | 1 | 6 | met |",
		"| p99 ms | 7 | 8 | 6 | met: below Kafka's |",
		"| p99 ms | 7 | not warm | 6 | **missed** |")
	wantLines(t, scaleTables(m, scales()["quick"]), "No run of `scripts/bench quick scale`")
}
