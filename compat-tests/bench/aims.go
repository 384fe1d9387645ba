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

const missed = "**missed**"

// verdict returns "" if the aim was not measured.
func (a aim) verdict(all []comparison) string {
	switch ofKafka, ofFloor := a.ratioTo(all, kafka), a.ratioTo(all, theFloor); {
	case math.IsNaN(ofKafka) && math.IsNaN(ofFloor):
		return ""
	case ofKafka <= a.limit:
		return "met"
	case ofFloor <= nearFloor:
		return "met: near the floor"
	case math.IsNaN(ofKafka):
		return "needs a warm Kafka"
	}
	return missed
}

func (a aim) ratioTo(all []comparison, other string) float64 {
	return find(all, a.figure, other).cost()
}

// aimsTable returns the aims that were measured, or "" if there are none.
func aimsTable(all []comparison) string {
	var rows [][]string
	for _, a := range aims() {
		if verdict := a.verdict(all); verdict != "" {
			rows = append(rows, []string{
				a.scenario + ": " + a.cell, fmt.Sprint(a.limit), number(a.ratioTo(all, kafka)), number(a.ratioTo(all, theFloor)), verdict,
			})
		}
	}
	if len(rows) == 0 {
		return ""
	}
	return table("lrrrl", []string{"CPU time", "Aim", "Of Kafka's", "Of the floor", ""}, rows)
}
