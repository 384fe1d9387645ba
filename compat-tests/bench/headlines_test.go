package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// TestHeadlinesAreMeasured fails if a row of docs/performance.md names a value that no run
// stores.
func TestHeadlinesAreMeasured(t *testing.T) {
	r, err := readResults(resultsFile(filepath.Join(harness.Repository(), "docs")))
	if err != nil {
		t.Fatal(err)
	}
	for row := range strings.Lines(resultsTable(r) + orderTable(r)) {
		if strings.Contains(row, "| "+missing) || strings.Contains(row, missing+" |") {
			t.Errorf("this row lacks a measurement: %s", row)
		}
	}
}

// The page shows no processor time of a JVM, because no run proves that the JVM was warm.
func TestNoProcessorTimeOfAJVM(t *testing.T) {
	r, err := readResults(resultsFile(filepath.Join(harness.Repository(), "docs")))
	if err != nil {
		t.Fatal(err)
	}
	for row := range strings.Lines(resultsTable(r)) {
		native := strings.Contains(row, "RabbitMQ")
		if strings.Contains(row, "CPU") && strings.Contains(row, withheld) == native {
			t.Errorf("only a row with a JVM must withhold its peer: %s", row)
		}
	}
}
