package share

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol/sharestatus"
	"github.com/gracchus-mq/gracchus/share/internal/queue"
)

// report is the state of one share-partition at one moment.
type report struct {
	group string
	sharestatus.Partition
	counters queue.Counters
}

// report returns ok if the share-partition is loaded.
func (p *partition) report() (r report, ok bool) {
	rules := p.rules()
	p.mu.Lock()
	defer p.proceedAndUnlock()
	if p.q == nil {
		return r, false
	}
	upTo, err := p.readable(rules)
	if err != nil {
		return r, false
	}
	n, c := p.q.Counts(), p.q.Counters
	r = report{group: p.key.Group, counters: c, Partition: sharestatus.Partition{
		Topic: p.name.Topic, Partition: p.name.Partition, StartOffset: p.q.Start(), EndOffset: upTo,
		Ready: n.Available + max(0, upTo-p.q.End()), Unacknowledged: n.Acquired, Waiting: n.Waiting + n.Letters,
		Accepted: c.Accepted, Redelivered: c.Redelivered, DeadLetters: c.DeadLetters, Discarded: c.Discarded, Lost: c.Lost,
	}}
	if c.Lost > 0 {
		r.LastLossMS = p.losses.last.UnixMilli()
	}
	if next := p.q.NextRetry(); next != queue.Never {
		r.NextRetryMS = time.Now().Add(next - p.m.now()).UnixMilli()
	}
	if err := p.letters.err; err != nil && n.Letters > 0 {
		r.Blocked = &sharestatus.Blocked{Topic: rules.DeadLetterTopic, Letters: n.Letters, SinceMS: p.letters.since.UnixMilli(), Error: err.Error()}
	}
	return r, true
}

// reports returns the reports of the groups that keep accepts, in order.
func (m *Manager) reports(keep func(group string) bool) (all []report) {
	for _, p := range m.all() {
		if !keep(p.key.Group) {
			continue
		}
		if r, ok := p.report(); ok {
			all = append(all, r)
		}
	}
	slices.SortFunc(all, func(a, b report) int {
		return cmp.Or(cmp.Compare(a.group, b.group), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition.Partition, b.Partition.Partition))
	})
	return all
}

// Status reports on the share-partitions of a group that this broker has loaded.
func (m *Manager) Status(group string) []sharestatus.Partition {
	partitions := []sharestatus.Partition{}
	for _, r := range m.reports(func(g string) bool { return g == group }) {
		partitions = append(partitions, r.Partition)
	}
	return partitions
}

// Groups returns the groups of which this broker has share-partitions, in order.
func (m *Manager) Groups() (groups []string) {
	for _, p := range m.all() {
		groups = append(groups, p.key.Group)
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}

// WriteMetrics writes the metrics of sessions and share-partitions, if there are any.
func (m *Manager) WriteMetrics(w *metrics.Writer) {
	sessions, memory := m.sessions.len(), m.memory.used.Load()
	if memory == 0 {
		return
	}
	all := m.reports(func(string) bool { return w.WantsPartitions() })
	w.Family("gracchus_share_sessions", metrics.GaugeKind, "Share sessions on this broker.")
	w.Int(int64(sessions))
	w.Family("gracchus_share_memory_bytes", metrics.GaugeKind, "Memory of share sessions and share-partitions.")
	w.Int(memory)
	each := func(name string, kind metrics.Kind, help string, write func(r *report, labels ...string)) {
		w.Family(name, kind, help)
		for i := range all {
			r := &all[i]
			write(r, "group", r.group, "topic", r.Topic, "partition", strconv.Itoa(int(r.Partition.Partition)))
		}
	}
	counter := func(name, help string, value func(*queue.Counters) int64) {
		each(name, metrics.CounterKind, help, func(r *report, labels ...string) { w.Int(value(&r.counters), labels...) })
	}
	each("gracchus_share_records", metrics.GaugeKind, "Records that a share group has not finished.", func(r *report, labels ...string) {
		w.Int(r.Ready, append(labels, "state", sharestatus.Ready)...)
		w.Int(r.Unacknowledged, append(labels, "state", sharestatus.Unacknowledged)...)
		w.Int(r.Waiting, append(labels, "state", sharestatus.Waiting)...)
	})
	counter("gracchus_share_deliveries_total", "Records handed to the members of a share group.", func(c *queue.Counters) int64 { return c.Delivered })
	counter("gracchus_share_redeliveries_total", "Deliveries after a record's first.", func(c *queue.Counters) int64 { return c.Redelivered })
	counter("gracchus_share_lock_timeouts_total", "Records whose lock has expired.", func(c *queue.Counters) int64 { return c.TimedOut })
	each("gracchus_share_acknowledgements_total", metrics.CounterKind, "Acknowledged records, by type.", func(r *report, labels ...string) {
		w.Int(r.counters.Accepted, append(labels, "type", "accept")...)
		w.Int(r.counters.Released, append(labels, "type", "release")...)
		w.Int(r.counters.Rejected, append(labels, "type", "reject")...)
		w.Int(r.counters.Renewed, append(labels, "type", "renew")...)
	})
	counter("gracchus_share_dead_letters_total", "Records written to the dead letter topic.", func(c *queue.Counters) int64 { return c.DeadLetters })
	counter("gracchus_share_discarded_total", "Records that were rejected or reached the delivery limit, and got no dead letter.",
		func(c *queue.Counters) int64 { return c.Discarded })
	counter("gracchus_share_lost_total", "Records that retention or DeleteRecords has removed before the share group was done with them.",
		func(c *queue.Counters) int64 { return c.Lost })
	each("gracchus_share_blocked_dead_letters", metrics.GaugeKind, "Dead letters that cannot be written now.", func(r *report, labels ...string) {
		if r.Blocked != nil {
			w.Int(r.Blocked.Letters, labels...)
		} else {
			w.Int(0, labels...)
		}
	})
}
