package main

import (
	"strings"
	"testing"
)

func TestTieredResultsNeedAWarmJVM(t *testing.T) {
	r := &Results{}
	r.put(Measured{Scenario: "tiered", Cells: []Cell{{Name: copyCell, Rounds: []Round{{
		ours:  {uploading.cpu(): 1, remoteReading.cpu(): 1},
		kafka: {uploading.cpu(): 4.44, uploading.compilers(): 9, remoteReading.cpu(): 5.55, remoteReading.compilers(): 11},
	}}}}})
	if page := tieredResults(r); !strings.Contains(page, "4.44") || strings.Contains(page, "5.55") {
		t.Errorf("the page must show Kafka's upload, and withhold its read:\n%s", page)
	}
	for i, met := range []bool{true, false} {
		if row := tieredFlooredAims()[i].row(r); (row[len(row)-1] == "met") != met {
			t.Errorf("only the aim with a warm Kafka is met, but a row is %q", row)
		}
	}
}
