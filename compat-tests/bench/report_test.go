package main

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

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
	for want, ratios := range map[string][]float64{"–": nil, "0.013": {0.0132}, "0.25": {0.25}, "0.30 (0.20–4.00)": {4, 0.2, 0.3}, "12.0": {12}, "0.00 (0.00–0.0010)": {-0.001, -0.002, 0.00104}} {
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

// warmCell returns one round with a warm Kafka and the floor.
func warmCell(name, value string, us, peer, floor float64) Cell {
	return Cell{Name: name, WarmUps: []WarmUp{warmKafka()}, Rounds: []Round{{ours: {value: us}, kafka: {value: peer, compilers: 1}, theFloor: {value: floor}}}}
}

// someResults has wins, losses, and a cold Kafka whose figure is 7777.
func someResults() *Results {
	compressed := warmCell(producing(1<<20, "lz4"), cpuPerGB, 2, 10, 1)
	compressed.Rounds[0][oursFull] = Values{cpuPerGB: 12}
	cold := warmCell(producing(smallBatch, "none"), cpuPerGB, 2, 7777, 1)
	cold.WarmUps = nil
	r := &Results{}
	r.put(Measured{Scenario: "produce", Run: Run{Date: "2026-01-02", Scale: "full", Load: 3, Stolen: 7}, Cells: []Cell{compressed, cold}})
	r.put(Measured{Scenario: "many-clients", Cells: []Cell{
		warmCell(manyProducers, cpuPerBatch, 30, 100, 10), warmCell(flatOutProducers, cpuPerBatch, 60, 100, 50), warmCell(wideRequests, cpuPerBatch, 65, 100, 50),
	}})
	r.put(Measured{Scenario: "synced", Cells: []Cell{
		warmCell(syncedOne, batchesASecond, 90, 10, 100), warmCell(syncedMany, batchesASecond, 25, 50, 100), warmCell("switches", switchesPerRequest, 9, 1, 1),
	}})
	return r
}

// wantLines fails unless a text has each line, whatever the width of its columns. The cold Kafka must not appear.
func wantLines(t *testing.T, text string, lines ...string) {
	t.Helper()
	narrow := regexp.MustCompile(" +").ReplaceAllString(text, " ")
	for _, want := range lines {
		if !strings.Contains(narrow, want) {
			t.Errorf("%q is missing in\n%s", want, text)
		}
	}
	if strings.Contains(text, "7777") {
		t.Errorf("the figure of a cold JVM is in\n%s", text)
	}
}

func TestSummary(t *testing.T) {
	text := summary(someResults(), scenarios())
	wantLines(t, text,
		"none, acks=all | cpu s/GB | kafka | 2.00 | | not warm |",
		"lz4, acks=all | cpu s/GB | floor | 2.00 | 1.00 | 2.00 | 1 | |",
		"lz4, acks=all | cpu s/GB | kafka | 2.00 | 10.0 | 0.20 | 1 | Gracchus does not decompress |",
		"lz4, acks=all, record.validation=full | cpu s/GB | kafka | 12.0 | 10.0 | 1.20 | 1 | |",
		"- one partition: kafka is warm after 4 rounds; cpu s/GB (compilers): 13.0 (50.0 %), ",
		"none, acks=all | 0.4 | – | 2.00 | needs a warm Kafka |",
		manyProducers+" | 0.39 | 0.300 | 3.00 | met |",
		flatOutProducers+" | 0.55 | 0.600 | 1.20 | met: near the floor |",
		wideRequests+" | 0.4 | 0.650 | 1.30 | **missed** |")
	_, lost, _ := strings.Cut(text, "A peer wins")
	wantLines(t, lost, "| synced: "+syncedMany, fullValidation)
	if n := strings.Count(lost, "| kafka"); n != 2 {
		t.Errorf("Kafka wins %d rows, want 2:\n%s", n, lost)
	}
	wantLines(t, runsOf(someResults(), scenarios()),
		"- produce: 2026-01-02, `scripts/bench full`", "busy with other things (load 3.0)", "the host took up to 7 % of the processors' time")
}

func TestSummaryComparesBuilds(t *testing.T) {
	r := &Results{}
	r.put(Measured{Scenario: "produce", Cells: []Cell{{Name: "small", Rounds: []Round{
		{ours: {"cpu": 2, "own": 1}, earlier: {"cpu": 4}},
		{ours: {"cpu": 3, "own": 1}, earlier: {"cpu": 4}},
	}}}})
	wantLines(t, summary(r, scenarios()), "| small | cpu | "+earlier+" | 2.50 | 4.00 | 0.63 (0.50–0.75) | 2 |", "| small | own | | 1.00 | | |")
}

func TestRowsNameUnequalRates(t *testing.T) {
	cell := func(name string, ourRate float64) Cell {
		c := warmCell(name, p99, 3, 2, 1)
		c.Rounds[0][ours][transactionsASecond], c.Rounds[0][kafka][transactionsASecond] = ourRate, 100
		c.Rounds[0][ours][cpuPerTransaction], c.Rounds[0][kafka][cpuPerTransaction] = 1, 4
		return c
	}
	r := &Results{}
	r.put(Measured{Scenario: "transactions", Cells: []Cell{cell("faster", 600), cell("slower", 50), cell("equal", 110)}})
	wantLines(t, summary(r, scenarios()),
		"| faster | p99 ms | kafka | 3.00 | 2.00 | 1.50 | 1 | Gracchus has 6.00 times the transactions/s |",
		"| slower | p99 ms | kafka | 3.00 | 2.00 | 1.50 | 1 | Gracchus has 0.50 times the transactions/s |",
		"| faster | cpu µs/transaction | kafka | 1.00 | 4.00 | 0.25 | 1 | Gracchus has 6.00 times the transactions/s |",
		"| equal | p99 ms | kafka | 3.00 | 2.00 | 1.50 | 1 | |",
		"| faster | p99 ms | floor | 3.00 | 1.00 | 3.00 | 1 | |",
		"| faster | transactions/s | kafka | 600 | 100 | 6.00 | 1 | |")
}

func TestRatiosOfUnevenRounds(t *testing.T) {
	round := func(us, peer float64) Round { return Round{ours: {p99: us}, rabbitMQ: {p99: peer}} }
	r := &Results{}
	r.put(Measured{Scenario: "queues", Cells: []Cell{
		{Name: "slow peer", Rounds: []Round{round(1, 10), {ours: {p99: 4}}, {ours: {p99: 5}}}},
		{Name: "noisy", Rounds: []Round{round(1, 2), round(4, 8), round(6, 3)}},
	}})
	wantLines(t, summary(r, scenarios()),
		"| slow peer | p99 ms | "+rabbitMQ+" | 4.00 | 10.0 | 0.40 | 1 | |",
		"| queues: noisy | p99 ms | "+rabbitMQ+" | 4.00 | 3.00 | 0.50 (0.50–2.00) | 3 | no clear winner |")
}

func readPage(t *testing.T, root, page string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(root, page))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// reportOf writes a report into copies of the repository's pages, and returns their root.
func reportOf(t *testing.T, r *Results) string {
	t.Helper()
	return reportWithReadmeRun(t, r, &Results{})
}

func reportWithReadmeRun(t *testing.T, r, readmeRun *Results) string {
	t.Helper()
	root, pages := t.TempDir(), fstest.MapFS{}
	for _, page := range []string{performancePage, sizingPage, readme} {
		pages[page] = &fstest.MapFile{Data: []byte(readPage(t, harness.Repository(), page))}
	}
	if err := errors.Join(os.CopyFS(root, pages), readmeRun.write(readmeResultsFile(root)), writeReport(root, r)); err != nil {
		t.Fatal(err)
	}
	return root
}

func TestReport(t *testing.T) {
	root := reportWithReadmeRun(t, someResults(), someResults())
	page := readPage(t, root, performancePage)
	wantLines(t, page,
		"| produce, batches of 16 KiB: CPU s/GB | 2.00 | | not warm |",
		"| produce, batches of 1 MiB with lz4: CPU s/GB; Gracchus does not decompress | 2.00 | 10.0 | 0.20 |",
		"| start to the first acknowledged record: ms | – | – | – |",
		"| **worst CPU time:** produce, 1 KiB records, 1 MiB batches, lz4, acks=all, record.validation=full: cpu s/GB | 12.0 | 10.0 | 1.20 |",
		"| **worst other figure:** synced, 100 partitions: batches/s | 25.0 | 50.0 | 0.50 |")
	wantLines(t, page, "In 5 comparisons, Gracchus needs from 0.20 to 1.20 of", "ahead in 2 of all 7 figures",
		"In 4 of them, both brokers do the same work, and their median is 0.63.")
	wantLines(t, readPage(t, root, readme), "starts in – ms")
}

func TestFailedScenarioPrintsNoStoredRows(t *testing.T) {
	root := reportOf(t, someResults())
	if err := someResults().write(resultsFile(root)); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	err := measureAndPrint(command{save: true, scenarios: []scenario{
		{name: "produce", run: func(*bench) error { return errors.New("broken") }},
		{name: "latency", run: func(b *bench) error { b.add(warmCell(latencyCell, p99, 1, 4, 1)); return nil }},
	}}, root, &out)
	if text := out.String(); err == nil || strings.Contains(text, "lz4") || !strings.Contains(text, latencyCell) {
		t.Errorf("error %v; want one, and only the rows of latency in\n%s", err, text)
	}
	wantLines(t, readPage(t, root, performancePage), "does not decompress | 2.00 | 10.0 |")
	saved, err := readResults(resultsFile(root))
	if err != nil || saved.of("latency").cell(latencyCell).median(ours, p99) != 1 {
		t.Errorf("the latency was not saved: %v", err)
	}
}

func TestRangeCountsClearLosses(t *testing.T) {
	row := func(value string, ratios ...float64) comparison {
		return comparison{figure: figure{value: value}, other: kafka, ratios: ratios}
	}
	wantLines(t, rangeOf([]comparison{
		row(cpuPerGB, 0.9, 1.1, 1.2), row(cpuPerGB, 1.1, 1.2), row(rate, 0.8, 0.9, 1.1), row(rate, 0.8, 0.9), row(rate, 2, 3), row(rate, 2, 3),
	}), "ahead in 4 of all 6 figures", "In 2 of these,")
}

// TestPagesAreWhatReportWrites fails if somebody edited a generated part by hand, or did not generate it again.
func TestPagesAreWhatReportWrites(t *testing.T) {
	root := reportWithReadmeRun(t, storedResults(t), storedReadmeRun(t))
	for _, page := range []string{performancePage, sizingPage, readme, chartFile} {
		if readPage(t, root, page) != readPage(t, harness.Repository(), page) {
			t.Errorf("%s differs from the output of scripts/bench report", page)
		}
	}
}
