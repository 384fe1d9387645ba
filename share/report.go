package share

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
	"github.com/gracchus-mq/gracchus/share/internal/machine"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// partitionReport is the state of one share-partition at one moment.
type partitionReport struct {
	group string
	machine.Report
}

// reports returns the reports of share-partitions, sorted by group, topic and partition. It leaves out those that are not loaded,
// or that this broker no longer leads.
func reports(partitions []*partition) (all []partitionReport) {
	for _, p := range partitions {
		if r, ok := p.report(); ok {
			// The state machine does not know its partition's name. r.Partition is an embedded struct, whose field Partition is the number.
			r.Topic = p.name.Topic
			r.Partition.Partition = p.name.Partition
			all = append(all, partitionReport{p.key.Group, r})
		}
	}
	slices.SortFunc(all, func(a, b partitionReport) int {
		return cmp.Or(cmp.Compare(a.group, b.group), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition.Partition, b.Partition.Partition))
	})
	return all
}

// Status reports on the share-partitions of a group that this broker has loaded.
func (m *Manager) Status(group string) []sharestatus.Partition {
	partitions := []sharestatus.Partition{}
	for _, r := range reports(m.ofGroup(group)) {
		partitions = append(partitions, r.Partition)
	}
	return partitions
}

// WriteMetrics writes the metrics of sessions and share-partitions, if there are any.
func (m *Manager) WriteMetrics(w *metrics.Writer) {
	sessions := m.sessions.len()
	memory := m.memory.Used()
	if memory == 0 { // every session and every share-partition takes some memory
		return
	}
	var all []partitionReport
	if w.WantsPartitions() { // otherwise the scrape has no series for single partitions
		all = reports(m.all())
	}
	w.Gauge("gracchus_share_sessions", "Share sessions on this broker.", int64(sessions))
	w.Gauge("gracchus_share_memory_bytes", "Memory of share sessions and share-partitions.", memory)
	// each writes one family of metrics. It calls write for each share-partition.
	each := func(name string, kind metrics.Kind, help string, write func(r *partitionReport, labels ...string)) {
		w.Family(name, kind, help)
		for i := range all {
			r := &all[i]
			write(r, "group", r.group, "topic", r.Topic, "partition", strconv.Itoa(int(r.Partition.Partition)))
		}
	}
	counter := func(name, help string, value func(*queue.Counters) int64) {
		each(name, metrics.CounterKind, help, func(r *partitionReport, labels ...string) { w.Int(value(&r.Counters), labels...) })
	}
	const recordsHelp = "Records that a share group has not finished, by state: ready, unacknowledged or waiting."
	each("gracchus_share_records", metrics.GaugeKind, recordsHelp, func(r *partitionReport, labels ...string) {
		w.Int(r.Ready, append(labels, "state", sharestatus.Ready)...)
		w.Int(r.Unacknowledged, append(labels, "state", sharestatus.Unacknowledged)...)
		w.Int(r.Waiting, append(labels, "state", sharestatus.Waiting)...)
	})
	counter("gracchus_share_deliveries_total", "Records handed to the members of a share group.",
		func(c *queue.Counters) int64 { return c.Delivered })
	counter("gracchus_share_redeliveries_total", "Deliveries after a record's first.",
		func(c *queue.Counters) int64 { return c.Redelivered })
	counter("gracchus_share_lock_timeouts_total", "Records whose lock has expired.",
		func(c *queue.Counters) int64 { return c.TimedOut })
	const acksHelp = "Acknowledged records, by type: accept, release, reject or renew."
	each("gracchus_share_acknowledgements_total", metrics.CounterKind, acksHelp, func(r *partitionReport, labels ...string) {
		w.Int(r.Counters.Accepted, append(labels, "type", "accept")...)
		w.Int(r.Counters.Released, append(labels, "type", "release")...)
		w.Int(r.Counters.Rejected, append(labels, "type", "reject")...)
		w.Int(r.Counters.Renewed, append(labels, "type", "renew")...)
	})
	counter("gracchus_share_dead_letters_total", "Records written to the dead letter topic.",
		func(c *queue.Counters) int64 { return c.DeadLetters })
	counter("gracchus_share_discarded_total", "Records that were rejected, expired or reached the delivery limit, and got no dead letter.",
		func(c *queue.Counters) int64 { return c.Discarded })
	counter("gracchus_share_lost_total", "Records that retention or DeleteRecords has removed before the share group was done with them.",
		func(c *queue.Counters) int64 { return c.Lost })
	counter("gracchus_share_expired_total",
		"Records that were older than gracchus.message.ttl.ms. They also count as dead letters or as discarded.",
		func(c *queue.Counters) int64 { return c.Expired })
	each("gracchus_share_records_waiting_for_key", metrics.GaugeKind, "Waiting records that an earlier record with the same key holds up.",
		func(r *partitionReport, labels ...string) { w.Int(r.WaitingForKey, labels...) })
	const blockedHelp = "Dead letters that cannot be written now."
	each("gracchus_share_blocked_dead_letters", metrics.GaugeKind, blockedHelp, func(r *partitionReport, labels ...string) {
		if r.Blocked != nil {
			w.Int(r.Blocked.Letters, labels...)
		} else {
			w.Int(0, labels...)
		}
	})
}
