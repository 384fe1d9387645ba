package main

import (
	"bytes"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

func TestTable(t *testing.T) {
	got := table("lr", []string{"What", "µs"}, [][]string{{"a", "1.50"}, {"longer than that", "10,000"}})
	want := `| What             |     µs |
| ---------------- | -----: |
| a                |   1.50 |
| longer than that | 10,000 |
`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestNumbers(t *testing.T) {
	for v, want := range map[float64]string{
		0: "0.000", 0.1234: "0.123", 1.236: "1.24", 12.34: "12.3", 123.4: "123", 4321: "4321", 12345.6: "12,346", 1000001: "1,000,001", math.NaN(): "–", math.Inf(1): "–",
	} {
		if got := number(v); got != want {
			t.Errorf("%v is shown as %s, not %s", v, got, want)
		}
	}
	for want, ratios := range map[string][]float64{"–": nil, "0.25": {0.25}, "0.30 (0.20–4.00)": {4, 0.2, 0.3}, "12.0": {12}, "0.00 (0.00–0.0010)": {-0.001, -0.002, 0.00104}} {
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

// measuredOnce returns a run of produce with two cells. The second cell has the worse values.
func measuredOnce() *Results {
	cell := func(batch, codec string, us float64) Cell {
		c := Cell{Name: batch + " " + codec, Is: map[string]string{"record": "1 KiB", "batch": batch, "codec": codec, "acks": "all"}}
		for range 3 {
			c.Rounds = append(c.Rounds, Round{ours: {cpuPerGB: us, rate: 300, batchIs: 1000}, oursFull: {cpuPerGB: 2 * us}, kafka: {cpuPerGB: 11, rate: 100}, theFloor: {cpuPerGB: 1}})
		}
		return c
	}
	r := &Results{}
	r.put(Measured{Scenario: "produce", Run: Run{Date: "2026-01-02", Scale: "full", Load: 3, Stolen: 7}, Cells: []Cell{
		cell("1 MiB", "none", 3), cell("1 MiB", "none", 5), cell("16 KiB", "none", 2.2), cell("1 MiB", "zstd", 3.3),
		{Name: memoryCell, Rounds: []Round{{ours: {peak: 60}, oursFull: {peak: 120}, kafka: {peak: 600}}}},
	}})
	read := func(name, fetch string, us float64) Cell {
		c := cell(sizeName(smallBatch), "none", us)
		c.Name, c.Is["fetch"] = name, fetch
		return c
	}
	r.put(Measured{Scenario: "consume", Cells: []Cell{read("many", "1 MiB", 8), read("one", "16 KiB", 3.3)}})
	r.put(Measured{Scenario: "group-commits", Cells: []Cell{
		{Name: memoryCell, Rounds: []Round{{ours: {peak: 60}, kafka: {peak: 600}}}},
		{Name: commitCell(8), Rounds: []Round{{ours: {cpuPerCommit: 20}, kafka: {cpuPerCommit: 100}}}},
		{Name: commitCell(500), Rounds: []Round{{ours: {cpuPerCommit: 30}, kafka: {cpuPerCommit: 100}, theFloor: {cpuPerCommit: 15}}}},
	}})
	floored := func(name, value string, us, peer, floor float64) Cell {
		return Cell{Name: name, Rounds: []Round{{ours: {value: us}, kafka: {value: peer}, theFloor: {value: floor}}}}
	}
	r.put(Measured{Scenario: "many-clients", Cells: []Cell{floored(manyProducers, cpuPerBatch, 33, 100, 30), floored(manyConsumers, cpuPerBatch, 36, 100, 30)}})
	r.put(Measured{Scenario: "synced", Cells: []Cell{floored(syncedOne, batchesASecond, 90, 45, 100), floored(syncedMany, batchesASecond, 50, 25, 100)}})
	r.put(Measured{Scenario: "background", Cells: []Cell{{Name: compacting, Rounds: []Round{{ours: {p99: 3, quietP99: 0.5}, theFloor: {p99: 1}}}}}})
	r.put(Measured{Scenario: "tenfold", Cells: []Cell{
		{Name: "5,000 partitions", Rounds: []Round{{ours: {residentOfAll: 100}}}},
		{Name: "5,000 partitions, ten times as many", Rounds: []Round{{ours: {residentOfAll: 800}}}},
	}})
	r.put(Measured{Scenario: "transactions", Cells: []Cell{
		{Name: transactionsCell(1), Rounds: []Round{{ours: {transactionsASecond: 700}}}},
		{Name: transactionsCell(8), Rounds: []Round{{ours: {transactionsASecond: 2400}}}},
	}})
	r.put(Measured{Scenario: "latency", Cells: []Cell{{Name: latencyCell, Rounds: []Round{{ours: {p99: 2}, kafka: {p99: 10}}}}}})
	return r
}

func TestAims(t *testing.T) {
	narrow := regexp.MustCompile(" +")
	got := narrow.ReplaceAllString(aimsTable(measuredOnce()), " ")
	for _, want := range []string{
		"produce, large batches: CPU time above the floor, relative to Kafka's | 1 MiB none | ≤ 0.3 | 0.400 | **missed**",
		"produce, batches of 16 KiB: CPU time relative to Kafka's | 16 KiB none | ≤ 0.4 | 0.200 | met",
		"produce, compressed: CPU time relative to Kafka's | 1 MiB zstd | ≤ 0.4 | 0.300 | met",
		"consume: CPU time above the floor, relative to Kafka's | many | ≤ 0.4 | 0.700 | **missed**",
		"consume, batches of 16 KiB, one a fetch: CPU time relative to Kafka's | one | ≤ 0.4 | 0.300 | met",
		"consume, batches of 16 KiB, 1 MiB a fetch: CPU time relative to Kafka's | many | ≤ 0.4 | 0.727 | **missed**",
		"consume, compressed: CPU time relative to Kafka's | | ≤ 0.4 | – | not measured",
		"producer to consumer: p99 relative to Kafka's | | ≤ 0.25 | 0.200 | met",
		"a commit of an offset: CPU time relative to Kafka's | 8 groups | ≤ 0.25 | 0.200 | met",
		"a commit with 500 groups: CPU time relative to Kafka's | 2.00 times the floor | ≤ 0.4 | 0.300 | met",
		"1,000 producers: CPU time relative to Kafka's | 1.10 times the floor | ≤ 0.25 | 0.330 | met: near the floor",
		"200 waiting consumers: CPU time relative to Kafka's | 1.20 times the floor | ≤ 0.25 | 0.360 | **missed**",
		"synced writes to one partition: batches relative to Kafka's | 0.90 times the floor | ≥ 13 | 2.00 | met: near the floor",
		"synced writes to 100 partitions: batches relative to Kafka's | 0.50 times the floor | ≥ 3 | 2.00 | **missed**",
		"a topic is compacted: p99 of a produce relative to the quiet one | 3.00 times the floor | ≤ 2 | 6.00 | **missed**",
		"ten times 5,000 partitions: memory grows by a factor | | ≤ 10 | 8.00 | met",
		"transactions of one producer | | ≥ 600 /s | 700 /s | met",
		"transactions of eight producers | | ≥ 2500 /s | 2400 /s | **missed**",
		"resident memory, the most in any scenario | produce | ≤ 100 MB | 120 MB | **missed**",
	} {
		if !strings.Contains(got, "| "+want+" |\n") {
			t.Errorf("the aims have no line\n%s\nThey are\n%s", want, got)
		}
	}
}

func TestReport(t *testing.T) {
	docs := t.TempDir()
	page := "# Performance\n"
	for _, name := range []string{"results", "order", "tiered", "machines"} {
		page += "<!-- " + name + ": written by scripts/bench report -->\n<!-- end of " + name + " -->\n"
	}
	if err := os.WriteFile(filepath.Join(docs, "performance.md"), []byte(page), 0o644); err != nil {
		t.Fatal(err)
	}
	r := measuredOnce()
	r.put(Measured{Scenario: "memory", Cells: []Cell{{Name: underLoad, Rounds: []Round{{ours: {peak: 60}, kafka: {peak: 600}}}}}})
	if err := writeReport(docs, r); err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(filepath.Join(docs, "performance.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		" cores of ",
		"| commit of an offset, 8 groups: CPU µs                            |     20.0 |      |    withheld |",
		"| resident under load, at most: MB                                 |     60.0 |  600 |        0.10 |",
		"| start in an empty directory to the first acknowledged record: ms |        – |    – |           – |",
	} {
		if !strings.Contains(string(content), want) {
			t.Errorf("the page has no %q:\n%s", want, content)
		}
	}
	for _, want := range []string{
		"| 1 KiB   | 16 KiB  | all  |        1.00 |     2.20 |  11.0 |  1.00 | 0.20 (0.20–0.20) | 0.12 (0.12–0.12) | 300 / 100 |",
		"| 1 MiB   | zstd  |        1.00 |   3.30 | 6.60 |  11.0 |  1.00 |   0.30 (0.30–0.30) | 0.60 (0.60–0.60) |",
	} {
		if got := tables(measuredOnce(), scenarios()); !strings.Contains(got, want) {
			t.Errorf("the tables have no %q:\n%s", want, got)
		}
	}
	for _, want := range []string{
		"- produce: 2026-01-02, `scripts/bench full`",
		"busy with other things (load 3.0)",
		"the host took up to 7 % of the processors' time",
	} {
		if got := runsOf(measuredOnce()); !strings.Contains(got, want) {
			t.Errorf("the runs have no %q:\n%s", want, got)
		}
	}
}

// TestPageIsWhatReportWrites fails if somebody edited the page in docs by hand, or
// did not generate them again after a change of the code.
func TestPageIsWhatReportWrites(t *testing.T) {
	docs := filepath.Join(harness.Repository(), "docs")
	again := t.TempDir()
	if err := os.CopyFS(again, os.DirFS(docs)); err != nil {
		t.Fatal(err)
	}
	r, err := readResults(resultsFile(docs))
	if err != nil {
		t.Fatal(err)
	}
	if err := writeReport(again, r); err != nil {
		t.Fatal(err)
	}
	err = fs.WalkDir(os.DirFS(again), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		want, err := os.ReadFile(filepath.Join(again, name))
		if err != nil {
			return err
		}
		if got, err := os.ReadFile(filepath.Join(docs, name)); err != nil || !bytes.Equal(got, want) {
			t.Errorf("docs/%s differs from the output of scripts/bench report", name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
