package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/benchtest"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/crowd"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/report"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/groups"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/mirrors"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/single"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
)

func TestMirrorTable(t *testing.T) {
	r := &results.Results{}
	r.Put(results.Measured{Scenario: mirrors.CopyName, Cells: []results.Cell{
		{Name: mirrors.BacklogCell, Rounds: []results.Round{{results.Ours: {results.CPUPerGB: 2}, results.MirrorMaker: {results.CPUPerGB: 9}}}},
		{Name: mirrors.SlowLinkCell, Rounds: []results.Round{{results.Ours: {results.Rate: 60}}}},
	}})
	benchtest.WantLines(t, readPage(t, reportOf(t, r), report.PerformancePage), "CPU s/GB | 2.00 | | not warm |", "more is better | 60.0 | | |")
	benchtest.WantLines(t, report.Summary(r, scenarios()), "| 2.00 | | not warm | a ratio of 0.2 |", "| 60.0 | | | a ratio of 2 |")
}

// someResults has wins, losses, and a cold Kafka whose figure is 7777.
func someResults() *results.Results {
	compressed := benchtest.WarmCell(single.ProduceCell(1<<20, "lz4"), results.CPUPerGB, 2, 10, 1)
	compressed.Rounds[0][results.OursFull] = results.Values{results.CPUPerGB: 12}
	cold := benchtest.WarmCell(single.ProduceCell(workload.SmallBatch, "none"), results.CPUPerGB, 2, 7777, 1)
	cold.WarmUps = nil
	r := &results.Results{}
	r.Put(results.Measured{Scenario: "produce", Run: results.Run{Date: "2026-01-02", Scale: "full", Load: 3, Stolen: 7},
		Cells: []results.Cell{compressed, cold}})
	r.Put(results.Measured{Scenario: "many-clients", Cells: []results.Cell{
		benchtest.WarmCell(single.ManyProducers, results.CPUPerBatch, 30, 100, 10), benchtest.WarmCell(single.FlatOutProducers,
			results.CPUPerBatch, 60, 100, 50), benchtest.WarmCell(single.WideRequests, results.CPUPerBatch, 65, 100, 50),
	}})
	r.Put(results.Measured{Scenario: "synced", Cells: []results.Cell{
		benchtest.WarmCell("one partition", results.BatchesASecond, 90, 10, 100), benchtest.WarmCell(single.SyncedMany,
			results.BatchesASecond, 25, 50, 100), benchtest.WarmCell("switches", crowd.SwitchesPerRequest, 9, 1, 1),
	}})
	return r
}

func TestSummary(t *testing.T) {
	text := report.Summary(someResults(), scenarios())
	benchtest.WantLines(t, text,
		"none, acks=all | cpu s/GB | kafka | 2.00 | | not warm |",
		"lz4, acks=all | cpu s/GB | floor | 2.00 | 1.00 | 2.00 | 1 | |",
		"lz4, acks=all | cpu s/GB | kafka | 2.00 | 10.0 | 0.20 | 1 | Gracchus does not decompress |",
		"lz4, acks=all, record.validation=full | cpu s/GB | kafka | 12.0 | 10.0 | 1.20 | 1 | |",
		"- one partition: kafka is warm after 4 rounds; cpu s/GB (compilers): 13.0 (50.0 %), ",
		"none, acks=all | 0.4 | – | 2.00 | needs a warm Kafka |",
		single.ManyProducers+" | 0.39 | 0.300 | 3.00 | met |",
		single.FlatOutProducers+" | 0.55 | 0.600 | 1.20 | met: near the floor |",
		single.WideRequests+" | 0.4 | 0.650 | 1.30 | **missed** |")
	_, lost, _ := strings.Cut(text, "A peer wins")
	benchtest.WantLines(t, lost, "| synced: "+single.SyncedMany, runner.FullValidation)
	if n := strings.Count(lost, "| kafka"); n != 2 {
		t.Errorf("Kafka wins %d rows, want 2:\n%s", n, lost)
	}
	benchtest.WantLines(t, report.RunsOf(someResults(), scenarios()),
		"- produce: 2026-01-02, `scripts/bench full`", "busy with other things (load 3.0)", "the host took up to 7 % of the processors' time")
}

func TestSummaryComparesBuilds(t *testing.T) {
	r := &results.Results{}
	r.Put(results.Measured{Scenario: "produce", Cells: []results.Cell{{Name: "small", Rounds: []results.Round{
		{results.Ours: {"cpu": 2, "own": 1}, results.Earlier: {"cpu": 4}},
		{results.Ours: {"cpu": 3, "own": 1}, results.Earlier: {"cpu": 4}},
	}}}})
	benchtest.WantLines(t, report.Summary(r, scenarios()), "| small | cpu | "+results.Earlier+" | 2.50 | 4.00 | 0.63 (0.50–0.75) | 2 |",
		"| small | own | | 1.00 | | |")
}

func TestRowsNameUnequalRates(t *testing.T) {
	cell := func(name string, ourRate float64) results.Cell {
		c := benchtest.WarmCell(name, results.P99, 3, 2, 1)
		c.Rounds[0][results.Ours]["transactions/s"], c.Rounds[0][results.Kafka]["transactions/s"] = ourRate, 100
		c.Rounds[0][results.Ours][workload.CPUPerTransaction], c.Rounds[0][results.Kafka][workload.CPUPerTransaction] = 1, 4
		return c
	}
	r := &results.Results{}
	r.Put(results.Measured{Scenario: "transactions", Cells: []results.Cell{cell("faster", 600), cell("slower", 50), cell("equal", 110)}})
	benchtest.WantLines(t, report.Summary(r, scenarios()),
		"| faster | p99 ms | kafka | 3.00 | 2.00 | 1.50 | 1 | Gracchus has 6.00 times the transactions/s |",
		"| slower | p99 ms | kafka | 3.00 | 2.00 | 1.50 | 1 | Gracchus has 0.50 times the transactions/s |",
		"| faster | cpu µs/transaction | kafka | 1.00 | 4.00 | 0.25 | 1 | Gracchus has 6.00 times the transactions/s |",
		"| equal | p99 ms | kafka | 3.00 | 2.00 | 1.50 | 1 | |",
		"| faster | p99 ms | floor | 3.00 | 1.00 | 3.00 | 1 | |",
		"| faster | transactions/s | kafka | 600 | 100 | 6.00 | 1 | |")
}

func TestRatiosOfUnevenRounds(t *testing.T) {
	round := func(us, peer float64) results.Round {
		return results.Round{results.Ours: {results.P99: us}, results.RabbitMQ: {results.P99: peer}}
	}
	r := &results.Results{}
	r.Put(results.Measured{Scenario: "queues", Cells: []results.Cell{
		{Name: "slow peer", Rounds: []results.Round{round(1, 10), {results.Ours: {results.P99: 4}}, {results.Ours: {results.P99: 5}}}},
		{Name: "noisy", Rounds: []results.Round{round(1, 2), round(4, 8), round(6, 3)}},
	}})
	benchtest.WantLines(t, report.Summary(r, scenarios()),
		"| slow peer | p99 ms | "+results.RabbitMQ+" | 4.00 | 10.0 | 0.40 | 1 | |",
		"| queues: noisy | p99 ms | "+results.RabbitMQ+" | 4.00 | 3.00 | 0.50 (0.50–2.00) | 3 | no clear winner |")
}

func TestAimsOfStreamsGroups(t *testing.T) {
	warmUp := benchtest.WarmKafka()
	warmUp.Subject = results.Kafka4
	r := &results.Results{}
	r.Put(results.Measured{Scenario: groups.StreamsName, Cells: []results.Cell{{Name: groups.StreamsRolling, Kind: results.RareEvent,
		WarmUps: []results.WarmUp{warmUp}, Rounds: []results.Round{
			{results.Ours: {groups.CPUMillis: 30, groups.UntilStable: 110}, results.Kafka4: {groups.CPUMillis: 100, groups.UntilStable: 100}},
		}}}})
	benchtest.WantLines(t, report.Summary(r, scenarios()),
		groups.StreamsRolling+" | 0.33 | 0.300 | – | met |", groups.StreamsRolling+": until stable ms | 1 | 1.10 | – | **missed** |")
}

func TestPartialRunKeepsTheOtherCells(t *testing.T) {
	rounds := benchtest.ThreeRounds().Rounds
	r := &results.Results{}
	r.Put(results.Measured{Scenario: "produce", Run: results.Run{Date: "2026-01-01"}, Cells: []results.Cell{
		{Name: "a", Rounds: rounds}, {Name: "b", Rounds: rounds}, {Name: "c", Rounds: rounds},
	}})
	r.KeepCells("produce")
	r.Put(results.Measured{Scenario: "produce", Run: results.Run{Date: "2026-01-02"}, Cells: []results.Cell{{Name: "b", Rounds: rounds}}})
	r.KeepCells("produce")
	r.Put(results.Measured{Scenario: "produce", Run: results.Run{Date: "2026-01-03"}, Cells: []results.Cell{{Name: "c", Rounds: rounds}}})

	m := r.Of("produce")
	var got []string
	for _, c := range m.Cells {
		got = append(got, c.Name+" "+m.RunOf(c).Date)
	}
	if want := []string{"a 2026-01-01", "b 2026-01-02", "c 2026-01-03"}; !slices.Equal(got, want) {
		t.Errorf("the cells and their dates are %q, want %q", got, want)
	}
	benchtest.WantLines(t, report.RunsOf(r, scenarios()), "- produce (a): 2026-01-01", "- produce (b): 2026-01-02", "- produce (c): 2026-01-03")
}
