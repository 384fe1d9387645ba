package main

import (
	"bytes"
	"regexp"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/benchtest"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/report"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/outages"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestOutages runs one event at the smallest scale.
func TestOutages(t *testing.T) {
	benchtest.NeedNamespaces(t)
	harness.Fetch(t, "kafka") // for Apache ZooKeeper
	chosen, err := choose([]string{outages.Name})
	if err != nil {
		t.Fatal(err)
	}
	c := runner.Plan{Scale: runner.Scales()["tiny"], Scenarios: chosen, WithoutKafka: true}
	c.Scale.Only = regexp.MustCompile("^(idle|restart):")
	var out bytes.Buffer
	r := &results.Results{}
	if err := runner.Measure(c, r, runner.NewProgress(&out, time.Now), func() error { return nil }); err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	cell := r.Of(outages.Name).Cell("restart: Gracchus")
	for _, operation := range outages.Operations {
		if wait := cell.Median(results.Ours, outages.WaitValue(outages.FranzClient, operation)); !(wait > 0) {
			t.Errorf("the wait for a %s is %v, want more than 0", operation, wait)
		}
	}
	if lost := cell.Median(results.Ours, outages.LostAll); lost != 0 {
		t.Errorf("%v records with acks=all are lost", lost)
	}
	benchtest.WantLines(t, report.Summary(r, chosen), "| restart | Gracchus | 1 |", "idle brokers of Gracchus")
}

func TestOutagesAreSavedInParts(t *testing.T) {
	wait := outages.WaitValue(outages.ProbeAll, outages.OpProduce)
	part := func(subject, commit string, turns ...results.Values) results.Measured {
		c := results.Cell{Name: outages.CellName("frozen", subject), Kind: results.ClientWaits, Run: &results.Run{Gracchus: commit}}
		for _, values := range turns {
			c.Rounds = append(c.Rounds, results.Round{subject: values})
		}
		return results.Measured{Scenario: outages.Name, Cells: []results.Cell{c}}
	}
	r := &results.Results{}
	r.Put(part(results.Ours, "first", results.Values{wait: 7777}))
	r.Put(part(results.Kafka, "second", results.Values{wait: 20.7, outages.Unrepaired(wait): 1}, results.Values{wait: 30},
		results.Values{wait: 45, outages.Unrepaired(wait): 1}))
	r.Put(part(results.Ours, "third", results.Values{wait: 9, outages.Unrepaired(wait): 1}, results.Values{wait: 1, outages.LostOne: 2},
		results.Values{wait: 1.5, outages.LostOne: 1}))
	benchtest.WantLines(t, readPage(t, reportOf(t, r), report.PerformancePage), "| frozen | 1.5 (–) | >20 (–) | – |",
		"With `acks=all`, no broker lost a record.", "With `acks=1`, Gracchus lost records in \"frozen\".")
	benchtest.WantLines(t, report.Summary(r, scenarios()),
		"| frozen | Gracchus | 3 | 1.5 |", "| 3 / 0 |", "| frozen | Kafka 3.9.2 | 3 | >20 |", "with Gracchus second", "with Gracchus third")
}
