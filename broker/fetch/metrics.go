package fetch

import "github.com/gracchus-mq/gracchus/internal/telemetry/metrics"

// WriteMetrics writes the metrics of the fetch sessions.
func (m *Manager) WriteMetrics(w *metrics.Writer) {
	sessions, partitions := m.Count()
	w.Gauge("kafka_server_fetchsessioncache_numincrementalfetchsessions", "Fetch sessions.", int64(sessions))
	w.Gauge("kafka_server_fetchsessioncache_numincrementalfetchpartitionscached", "Partitions in all fetch sessions.", int64(partitions))
	w.Counter("kafka_server_fetchsessioncache_incrementalfetchsessionevictions_total", "Fetch sessions that ended because others needed the room.", m.evictions.Value())
}
