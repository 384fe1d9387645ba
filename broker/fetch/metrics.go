package fetch

import (
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
)

// WriteMetrics writes the metrics of the fetch sessions.
func (m *Manager) WriteMetrics(w *metrics.Writer) {
	sessions, partitions := m.Count()
	w.Gauge("kafka_server_fetchsessioncache_numincrementalfetchsessions", "Fetch sessions.", int64(sessions))
	w.Gauge("kafka_server_fetchsessioncache_numincrementalfetchpartitionscached", "Partitions in all fetch sessions.", int64(partitions))
	w.Counter("kafka_server_fetchsessioncache_incrementalfetchsessionevictions_total",
		"Fetch sessions that ended because others needed the room.", m.clientBudgets.sessions.evictions.Value())
}

// Budgets reports the limit and the use of each resource that fetches share.
func (m *Manager) Budgets() []budget.Usage {
	return []budget.Usage{
		m.clientBudgets.sessions.Usage("client_fetch_sessions"),
		m.followerBudgets.sessions.Usage("follower_fetch_sessions"),
		// The memory of fetches that wait without a session.
		m.clientBudgets.waiting.Usage("client_waiting_fetches"),
		m.followerBudgets.waiting.Usage("follower_waiting_fetches"),
		m.lightWaits.memory.Usage("light_fetch_waits"),
		// The goroutines that may build large responses at a time.
		m.workSlots.Usage("large_fetch_responses"),
	}
}
