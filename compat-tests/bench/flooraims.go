package main

import "math"

// nearFloor is the distance from the floor within which a flooredAim is met, too.
const nearFloor = 0.15

// flooredAim is an aim for one value, relative to Kafka's. The machine may not allow it, so it is also met near
// the floor.
type flooredAim struct {
	headline
	limit   float64
	atLeast bool
}

func flooredAims() []flooredAim {
	return []flooredAim{
		{headline{"1,000 producers: CPU time relative to Kafka's", "many-clients", manyProducers, cpuPerBatch}, 0.25, false},
		{headline{"200 waiting consumers: CPU time relative to Kafka's", "many-clients", manyConsumers, cpuPerBatch}, 0.25, false},
		{headline{"200 waiting consumers: p99 of a produce relative to Kafka's", "many-clients", manyConsumers, p99}, 0.1, false},
		{headline{"50 partitions in each request: CPU time relative to Kafka's", "many-clients", wideRequests, cpuPerBatch}, 0.25, false},
		{headline{"synced writes to one partition: batches relative to Kafka's", "synced", syncedOne, batchesASecond}, 13, true},
		{headline{"synced writes to 100 partitions: batches relative to Kafka's", "synced", syncedMany, batchesASecond}, 3, true},
	}
}

// row is a row of aimsTable.
func (f flooredAim) row(r *Results) []string {
	c := r.of(f.scenario).cell(f.cell)
	a := aim{what: f.what, limit: f.limit, atLeast: f.atLeast}
	value, ofFloor := c.ratio(ours, kafka, f.value), c.ratio(ours, theFloor, f.value)
	if math.IsNaN(ofFloor) {
		return a.row(value, "")
	}
	row := a.row(value, ratio(ofFloor)+" times the floor")
	if near := f.atLeast && ofFloor >= 1-nearFloor || !f.atLeast && ofFloor <= 1+nearFloor; near && a.met(value) != "met" {
		row[len(row)-1] = "met: near the floor"
	}
	return row
}
