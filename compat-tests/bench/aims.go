package main

import (
	"fmt"
	"math"
)

// aim limits a processor time, as a fraction of a warm Kafka's.
type aim struct {
	figure
	limit float64
}

// nearFloor is the ratio to the floor up to which an aim is also met.
const nearFloor = 1.25

func aims() []aim {
	return []aim{
		{figure{"produce", producing(smallBatch, "none"), cpuPerGB}, 0.4},
		{figure{"many-clients", flatOutProducers, cpuPerBatch}, 0.55},
		{figure{"many-clients", manyProducers, cpuPerBatch}, 0.39},
		{figure{"many-clients", sessionlessConsumers, cpuPerBatch}, 0.4},
		{figure{"many-clients", wideRequests, cpuPerBatch}, 0.4},
	}
}

// aimsTable returns the aims that were measured, or "" if there are none.
func aimsTable(all []comparison) string {
	var rows [][]string
	for _, a := range aims() {
		ofKafka, ofFloor := find(all, a.figure, kafka).cost(), find(all, a.figure, theFloor).cost()
		verdict := "**missed**"
		switch {
		case math.IsNaN(ofKafka) && math.IsNaN(ofFloor):
			continue
		case ofKafka <= a.limit:
			verdict = "met"
		case ofFloor <= nearFloor:
			verdict = "met: near the floor"
		case math.IsNaN(ofKafka):
			verdict = "needs a warm Kafka"
		}
		rows = append(rows, []string{a.scenario + ": " + a.cell, fmt.Sprint(a.limit), number(ofKafka), number(ofFloor), verdict})
	}
	if len(rows) == 0 {
		return ""
	}
	return table("lrrrl", []string{"CPU time", "Aim", "Of Kafka's", "Of the floor", ""}, rows)
}
