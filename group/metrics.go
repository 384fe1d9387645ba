package group

import (
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
)

// countsByState has a number of groups for each State. Dead is the last State.
type countsByState = [Dead + 1]int64

// countsByType has the counts for each Type of group. Classic is the first Type, and Streams is the last.
type countsByType = [Streams + 1]countsByState

// WriteMetrics writes the metrics of the groups that this broker coordinates.
func (c *Coordinator) WriteMetrics(w *metrics.Writer) {
	type size struct {
		group   string
		members int
	}
	var sizes []size
	var counts countsByType
	offsets := 0
	for e := range c.groups.Entries() {
		g := e.Lock()
		if g.hidden() {
			e.Unlock()
			continue
		}
		s := g.status()
		counts[s.kind][s.state]++
		offsets += g.offsets.committed.len()
		if !g.dead {
			sizes = append(sizes, size{e.Key, s.members})
		}
		e.Unlock()
	}
	slices.SortFunc(sizes, func(a, b size) int { return strings.Compare(a.group, b.group) })

	gauge := func(name string, value int64, help string) {
		w.Gauge("kafka_coordinator_group_groupmetadatamanager_"+name, help, value)
	}
	states := &counts[Classic]
	gauge("numgroups", sumOf(states), "Classic groups that this broker coordinates.")
	gauge("numgroupsstable", states[Stable], "Groups in which all members have their assignments.")
	gauge("numgroupspreparingrebalance", states[PreparingRebalance], "Groups that wait for members to join.")
	gauge("numgroupscompletingrebalance", states[CompletingRebalance], "Groups that wait for the assignments.")
	gauge("numgroupsempty", states[Empty], "Groups without members.")
	gauge("numgroupsdead", states[Dead], "Groups that are being removed.")
	gauge("numoffsets", int64(offsets), "Committed offsets of all groups that this broker coordinates.")
	c.writeProtocolMetrics(w, &counts)
	w.Family("kafka_consumergroup_members", metrics.GaugeKind, "Members of the group.")
	for _, s := range sizes {
		w.Int(int64(s.members), "consumergroup", s.group)
	}
}

// writeProtocolMetrics writes the metrics that Kafka 4 has for the types of groups.
func (c *Coordinator) writeProtocolMetrics(w *metrics.Writer, counts *countsByType) {
	const prefix = "kafka_server_group_coordinator_metrics_"
	w.Family(prefix+"group_count", metrics.GaugeKind, "Groups that this broker coordinates, by protocol.")
	for kind := Classic; kind <= Streams; kind++ {
		w.Int(sumOf(&counts[kind]), "protocol", kind.String())
	}
	w.Family(prefix+"consumer_group_count", metrics.GaugeKind, "Groups with the consumer protocol, by state.")
	for _, state := range [...]State{Empty, Assigning, Reconciling, Stable} {
		w.Int(counts[Consumer][state], "state", state.Label())
	}
	w.Counter(prefix+"consumer_group_rebalance_total",
		"Rebalances of groups with the consumer protocol: each new group epoch is one.", c.rebalances.started[Consumer].Load())
	w.Family(prefix+"streams_group_count", metrics.GaugeKind, "Streams groups, by state.")
	for _, state := range [...]State{Empty, NotReady, Assigning, Reconciling, Stable} {
		w.Int(counts[Streams][state], "state", state.Label())
	}
	w.Counter(prefix+"streams_group_rebalance_total",
		"Rebalances of streams groups: each new group epoch is one.", c.rebalances.started[Streams].Load())
}

func sumOf(states *countsByState) (n int64) {
	for _, count := range states {
		n += count
	}
	return n
}
