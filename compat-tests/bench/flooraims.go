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
	// instead is another value of Gracchus that takes the place of Kafka's, or "". The floor then excuses
	// nothing: the broker's own work may be what slows it down.
	instead string
	// wasWarm reports whether Kafka's value counts. It may be nil.
	wasWarm func(*Results) bool
}

func flooredAims() []flooredAim {
	all := []flooredAim{
		{headline: headline{"1,000 producers: CPU time relative to Kafka's", "many-clients", manyProducers, cpuPerBatch}, limit: 0.25},
		{headline: headline{"200 waiting consumers: CPU time relative to Kafka's", "many-clients", manyConsumers, cpuPerBatch}, limit: 0.25},
		{headline: headline{"200 waiting consumers: p99 of a produce relative to Kafka's", "many-clients", manyConsumers, p99}, limit: 0.1},
		{headline: headline{"50 partitions in each request: CPU time relative to Kafka's", "many-clients", wideRequests, cpuPerBatch}, limit: 0.25},
		{headline: headline{"synced writes to one partition: batches relative to Kafka's", "synced", syncedOne, batchesASecond}, limit: 13, atLeast: true},
		{headline: headline{"synced writes to 100 partitions: batches relative to Kafka's", "synced", syncedMany, batchesASecond}, limit: 3, atLeast: true},
		{headline: headline{"a commit with 500 groups: CPU time relative to Kafka's", "group-commits", commitCell(500), cpuPerCommit}, limit: 0.4},
		{headline: headline{"5,000 idle connections: memory relative to Kafka's", "connections", connectionsCell, grown}, limit: 0.5},
	}
	for _, c := range chores() {
		what := c.name + ": p99 of a produce relative to the quiet one"
		all = append(all, flooredAim{headline: headline{what, "background", c.name, p99}, limit: backgroundAim, instead: quietP99})
	}
	return append(all, tieredFlooredAims()...)
}

// row is a row of aimsTable.
func (f flooredAim) row(r *Results) []string {
	c := r.of(f.scenario).cell(f.cell)
	a := aim{what: f.what, limit: f.limit, atLeast: f.atLeast}
	value, ofFloor := c.ratio(ours, kafka, f.value), c.ratio(ours, theFloor, f.value)
	if f.instead != "" {
		value = c.median(ours, f.value) / c.median(ours, f.instead)
	}
	if f.wasWarm != nil && !f.wasWarm(r) {
		value = math.NaN()
	}
	if math.IsNaN(ofFloor) {
		return a.row(value, "")
	}
	row := a.row(value, ratio(ofFloor)+" times the floor")
	if near := f.atLeast && ofFloor >= 1-nearFloor || !f.atLeast && ofFloor <= 1+nearFloor; near && f.instead == "" && a.met(value) != "met" {
		row[len(row)-1] = "met: near the floor"
	}
	return row
}
