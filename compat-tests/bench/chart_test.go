package main

import (
	"encoding/xml"
	"slices"
	"strings"
	"testing"
)

func TestChartIsToScale(t *testing.T) {
	crash := func(subject string, seconds float64) Cell {
		return Cell{Name: outageCell(crashEvent, subject), Kind: clientWaits, Rounds: []Round{{subject: {waitValue(probeAll, opProduce): seconds}}}}
	}
	coldKafka := warmCell(latencyCell, p99, 1.234, 7777, 1)
	coldKafka.WarmUps = nil
	r := &Results{}
	r.put(Measured{Scenario: outages, Cells: []Cell{crash(ours, 0.1), crash(kafka, 10), crash(kafka4, 5)}})
	r.put(Measured{Scenario: "latency", Cells: []Cell{coldKafka}})
	root := reportWithReadmeRun(t, &Results{}, r)
	wantLines(t, readPage(t, root, readme), "take writes again after 0.1 s.")

	var chart struct {
		Panels []struct {
			Texts []string `xml:"text"`
			Bars  []struct {
				Width float64 `xml:"width,attr"`
			} `xml:"rect"`
		} `xml:"g"`
	}
	if err := xml.Unmarshal([]byte(readPage(t, root, chartFile)), &chart); err != nil {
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
	wantLines(t, strings.Join(texts, "|"), "Gracchus|0.1 s|Kafka 3.9.2|10 s|Kafka 4.3.1|5 s|", "Gracchus|1.2 ms|Kafka 3.9.2|not measured|")
}
