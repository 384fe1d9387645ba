package fetch

import "github.com/gracchus-mq/gracchus/internal/telemetry/metrics"

// WriteMetrics writes the metrics of the fetch sessions.
func (m *Manager) WriteMetrics(w *metrics.Writer) {
	sessions, partitions := m.Count()
	w.Family("kafka_server_fetchsessioncache_numincrementalfetchsessions", metrics.GaugeKind, "fetch sessions")
	w.Int(int64(sessions))
	w.Family("kafka_server_fetchsessioncache_numincrementalfetchpartitionscached", metrics.GaugeKind, "partitions in all fetch sessions")
	w.Int(int64(partitions))
	w.Family("kafka_server_fetchsessioncache_incrementalfetchsessionevictions_total", metrics.CounterKind, "fetch sessions that ended because others needed the room")
	w.Int(m.evictions.Value())
}
