package failover

import (
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// WriteMetrics writes all metrics of fail-over.
func (a *Agent) WriteMetrics(w *metrics.Writer) {
	w.Counter("gracchus_failover_evictions_total", "Evictions of any broker that this broker has seen since its start.",
		a.events.evictions.Load())
	a.Status().WriteMetrics(w)
}

// WriteMetrics writes the gauges. Each has at most one series for a broker.
func (s Status) WriteMetrics(w *metrics.Writer) {
	w.Gauge("gracchus_failover_enabled", "1 while fail-over is on. An eviction also needs three brokers.", metrics.OneIf(s.On))
	w.Gauge("gracchus_failover_fenced", "1 while this broker serves no clients, because it was replaced or is cut off.",
		metrics.OneIf(s.NotServing() != nil))
	w.Family("gracchus_failover_broken_link", metrics.GaugeKind, "1 for each peer that the probes of this broker do not reach.")
	for _, v := range s.Unreachable {
		w.Int(1, "evidence", string(v.Evidence), "peer", fmt.Sprint(v.Suspect.Broker))
	}
	w.Family("gracchus_failover_last_eviction_timestamp_seconds", metrics.GaugeKind,
		"Unix time of each broker's latest eviction, among the cluster's last ten.")
	written := map[int32]bool{} // the loop begins with the newest eviction, and writes only one for each broker
	for _, e := range slices.Backward(s.Membership.Evictions) {
		if !written[e.Member.Broker] {
			written[e.Member.Broker] = true
			w.Int(e.TimestampMS/1000, "evicted", fmt.Sprint(e.Member.Broker), "evicted_by", fmt.Sprint(e.By), "evidence", evidenceLabel(e))
		}
	}
}

// evidenceLabel returns one label value for all votes of an eviction. A refused connection is stronger evidence than silence.
func evidenceLabel(e zkmeta.Eviction) string {
	switch {
	case e.BrokenLink:
		return "broken link"
	case slices.ContainsFunc(e.Votes, func(v zkmeta.Vote) bool { return v.Evidence == zkmeta.Refused }):
		return string(zkmeta.Refused)
	}
	return string(zkmeta.Silent)
}
