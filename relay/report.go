package relay

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
)

// This file reports the status and the metrics of relay partitions.
//
// A status has counts and two lists: the targets to which writes fail, and the records that are due next. The worker publishes
// the counts in a "gauge", which any goroutine can read. Only the worker's goroutine can build the lists, so Status asks it.

// listsTimeout limits how long Status waits for busy workers. Their partitions are then reported
// with counts, but without the lists.
const listsTimeout = time.Second

// report is the status of one relay partition, with its worker.
type report struct {
	tp     protocol.TopicPartition
	w      *worker
	status relaystatus.Partition
}

// fillCounts fills in the current counts, unless the leadership has ended.
func (p *report) fillCounts() (stillLeads bool) {
	log, err := p.w.leadership.Log()
	if err != nil {
		return false
	}
	status := p.w.gauge.report(log.EndOffset())
	status.Partition = p.tp.Partition
	status.MemoryFull = p.w.relay.refusals.recent(nowMS()) // the broker has lately refused records for lack of memory
	p.status = status
	return true
}

// dropsDuplicates reports whether the topic has deduplication switched on.
func (p *report) dropsDuplicates() bool {
	parsed := p.w.settings.Load()
	return parsed != nil && parsed.settings != nil && parsed.settings.DedupWindowMS > 0
}

// reports returns the counts of a topic's partitions, sorted by partition. If topic is "", it
// covers all topics.
func (r *Relay) reports(topic string) (all []report) {
	r.mu.RLock()
	workers := slices.Collect(maps.Values(r.workers))
	r.mu.RUnlock()
	for _, w := range workers {
		tp := w.leadership.Partition().TopicPartition()
		if topic != "" && tp.Topic != topic {
			continue
		}
		p := report{tp: tp, w: w}
		if leads := p.fillCounts(); leads {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(a, b report) int { return a.tp.Compare(b.tp) })
	return all
}

// Status reports on the partitions of a relay topic that this broker leads.
func (r *Relay) Status(ctx context.Context, topic string) []relaystatus.Partition {
	ctx, cancel := context.WithTimeout(ctx, listsTimeout)
	defer cancel()
	partitions := []relaystatus.Partition{}
	for _, p := range r.reports(topic) {
		if p.status.State == relaystatus.Running {
			response := make(chan relaystatus.Partition, 1)
			select {
			case p.w.requests <- response: // a worker that takes the request always responds
				lists := <-response
				p.fillCounts() // the counts must not be older than the lists
				p.status.Blocked = lists.Blocked
				p.status.Next = lists.Next
			case <-p.w.done:
			case <-ctx.Done():
			}
		}
		partitions = append(partitions, p.status)
	}
	return partitions
}

// WriteMetrics writes the metrics of the relay partitions that this broker leads.
func (r *Relay) WriteMetrics(w *metrics.Writer) {
	all := r.reports("")
	if len(all) == 0 {
		return
	}
	w.Family("gracchus_relay_pending_records", metrics.GaugeKind, "Records that are not passed on completely, by state: "+
		"undecided half messages, waiting timers, and ready records that are yet to be forwarded.")
	writeEach(all, func(p *relaystatus.Partition, labels ...string) {
		w.Int(p.Undecided, append(labels, "state", relaystatus.Undecided)...)
		w.Int(p.Waiting, append(labels, "state", relaystatus.Waiting)...)
		w.Int(p.Ready+p.Unread, append(labels, "state", relaystatus.Ready)...) // records that the worker has not read yet count as ready
	})
	w.Family("gracchus_relay_overdue_seconds", metrics.GaugeKind, "How long the most overdue timer, check or blocked target has waited.")
	writeEach(all, func(p *relaystatus.Partition, labels ...string) { w.Float(float64(p.OverdueMS)/1000, labels...) })
	w.Family("gracchus_relay_paused", metrics.GaugeKind, "1 if an error keeps the partition from passing records on.")
	writeEach(all, func(p *relaystatus.Partition, labels ...string) {
		if p.State == relaystatus.Paused {
			w.Int(1, labels...)
		} else {
			w.Int(0, labels...)
		}
	})
	w.Family("gracchus_relay_failed_total", metrics.CounterKind,
		"Records in the failed topic since this broker began to lead, by relay.error.")
	writeEach(all, func(p *relaystatus.Partition, labels ...string) {
		for _, name := range slices.Sorted(maps.Keys(p.Failed)) {
			w.Int(p.Failed[name], append(labels, "error", name)...)
		}
	})
	deduplicating := slices.DeleteFunc(all, func(p report) bool { return !p.dropsDuplicates() })
	if len(deduplicating) > 0 {
		w.Family("gracchus_relay_duplicates_total", metrics.CounterKind,
			"Records that were dropped for their relay.dedup.id since this broker began to lead.")
		writeEach(deduplicating, func(p *relaystatus.Partition, labels ...string) { w.Int(p.Duplicates, labels...) })
	}
}

// writeEach calls write for each report, with the partition's status and labels.
func writeEach(reports []report, write func(p *relaystatus.Partition, labels ...string)) {
	for i := range reports {
		r := &reports[i]
		write(&r.status, "topic", r.tp.Topic, "partition", strconv.Itoa(int(r.tp.Partition)))
	}
}
