package main

import (
	"encoding/xml"
	"slices"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/benchtest"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/report"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/results"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/scenarios/outages"
	"github.com/gracchus-mq/gracchus/compat-tests/bench/workload"
)

func TestChartIsToScale(t *testing.T) {
	crash := func(subject string, seconds float64) results.Cell {
		return results.Cell{Name: outages.CellName(outages.CrashEvent, subject), Kind: results.ClientWaits,
			Rounds: []results.Round{{subject: {outages.WaitValue(outages.ProbeAll, outages.OpProduce): seconds}}}}
	}
	coldKafka := benchtest.WarmCell(workload.LatencyCell, results.P99, 1.234, 7777, 1)
	coldKafka.WarmUps = nil
	r := &results.Results{}
	r.Put(results.Measured{Scenario: outages.Name,
		Cells: []results.Cell{crash(results.Ours, 0.1), crash(results.Kafka, 10), crash(results.Kafka4, 5)}})
	r.Put(results.Measured{Scenario: "latency", Cells: []results.Cell{coldKafka}})
	root := reportWithReadmeRun(t, &results.Results{}, r)
	benchtest.WantLines(t, readPage(t, root, report.ReadmePage), "take writes again after 0.1 s.")

	var chart struct {
		Panels []struct {
			Texts []string `xml:"text"`
			Bars  []struct {
				Width float64 `xml:"width,attr"`
			} `xml:"rect"`
		} `xml:"g"`
	}
	if err := xml.Unmarshal([]byte(readPage(t, root, report.ChartFile)), &chart); err != nil {
		t.Fatal(err)
	}
	var widths []float64
	var texts []string
	for _, panel := range chart.Panels {
		texts = append(texts, panel.Texts...)
		for _, bar := range panel.Bars {
			widths = append(widths, bar.Width)
		}
	}
	if want := []float64{2.3, 230, 115, 230}; !slices.Equal(widths, want) {
		t.Errorf("the bars have the lengths %v, want %v", widths, want)
	}
	benchtest.WantLines(t, strings.Join(texts, "|"), "Gracchus|0.1 s|Kafka 3.9.2|10 s|Kafka 4.3.1|5 s|", "Gracchus|1.2 ms|Kafka 3.9.2|not measured|")
}
