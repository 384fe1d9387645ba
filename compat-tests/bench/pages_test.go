package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/benchtest"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/report"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/runner"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

func readPage(t *testing.T, root, page string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(root, page))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// reportOf writes a report into copies of the repository's pages, and returns their root.
func reportOf(t *testing.T, r *results.Results) string {
	t.Helper()
	return reportWithReadmeRun(t, r, &results.Results{})
}

func reportWithReadmeRun(t *testing.T, r, readmeRun *results.Results) string {
	t.Helper()
	root, pages := t.TempDir(), fstest.MapFS{}
	for _, page := range []string{report.PerformancePage, report.SizingPage, report.ReadmePage} {
		pages[page] = &fstest.MapFile{Data: []byte(readPage(t, harness.Repository(), page))}
	}
	if err := errors.Join(os.CopyFS(root, pages), readmeRun.Write(results.ReadmeFile(root)), report.Write(root, r, scenarios())); err != nil {
		t.Fatal(err)
	}
	return root
}

func TestReport(t *testing.T) {
	root := reportWithReadmeRun(t, someResults(), someResults())
	page := readPage(t, root, report.PerformancePage)
	benchtest.WantLines(t, page,
		"| produce, batches of 16 KiB: CPU s/GB | 2.00 | | not warm |",
		"| produce, batches of 1 MiB with lz4: CPU s/GB; Gracchus does not decompress | 2.00 | 10.0 | 0.20 |",
		"| start to the first acknowledged record: ms | – | – | – |",
		"| **worst CPU time:** produce, 1 KiB records, 1 MiB batches, lz4, acks=all, record.validation=full: cpu s/GB | 12.0 | 10.0 | 1.20 |",
		"| **worst other figure:** synced, 100 partitions: batches/s | 25.0 | 50.0 | 0.50 |")
	benchtest.WantLines(t, page, "In 5 comparisons, Gracchus needs from 0.20 to 1.20 of", "ahead in 2 of all 7 figures",
		"In 4 of them, both brokers do the same work, and their median is 0.63.")
	benchtest.WantLines(t, readPage(t, root, report.ReadmePage), "starts in – ms")
}

func TestFailedScenarioPrintsNoStoredRows(t *testing.T) {
	root := reportOf(t, someResults())
	if err := someResults().Write(results.File(root)); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	err := measureAndPrint(command{Plan: runner.Plan{Save: true, Scenarios: []runner.Scenario{
		{Name: "produce", Run: func(*runner.Bench) error { return errors.New("broken") }},
		{Name: "latency", Run: func(b *runner.Bench) error {
			b.Add(benchtest.WarmCell(workload.LatencyCell, results.P99, 1, 4, 1))
			return nil
		}},
	}}}, root, &out)
	if text := out.String(); err == nil || strings.Contains(text, "lz4") || !strings.Contains(text, workload.LatencyCell) {
		t.Errorf("error %v; want one, and only the rows of latency in\n%s", err, text)
	}
	benchtest.WantLines(t, readPage(t, root, report.PerformancePage), "does not decompress | 2.00 | 10.0 |")
	saved, err := results.Read(results.File(root))
	if err != nil || saved.Of("latency").Cell(workload.LatencyCell).Median(results.Ours, results.P99) != 1 {
		t.Errorf("the latency was not saved: %v", err)
	}
}

// TestPagesAreWhatReportWrites fails if somebody edited a generated part by hand, or did not generate it again.
func TestPagesAreWhatReportWrites(t *testing.T) {
	root := reportWithReadmeRun(t, benchtest.StoredResults(t, results.File), benchtest.StoredResults(t, results.ReadmeFile))
	for _, page := range []string{report.PerformancePage, report.SizingPage, report.ReadmePage, report.ChartFile} {
		if readPage(t, root, page) != readPage(t, harness.Repository(), page) {
			t.Errorf("%s differs from the output of scripts/bench report", page)
		}
	}
}
