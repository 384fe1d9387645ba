package replica

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
)

// producerCheckInterval is the shortest time between two checks for producers.
const producerCheckInterval = 250 * time.Millisecond

// producerMonitor finds out whether this broker has producers. An append reads no clock for it. It is safe for
// concurrent use.
type producerMonitor struct {
	appended atomic.Bool // since the last check

	mu        sync.Mutex
	checkedAt time.Time
	wasActive bool
}

// noteAppend ignores the metadata of tiered storage, because each upload writes there.
func (m *producerMonitor) noteAppend(topic string) {
	if !m.appended.Load() && topic != remoteconfig.MetadataTopicName {
		m.appended.Store(true)
	}
}

func (m *producerMonitor) active() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.checkedAt) >= producerCheckInterval {
		m.checkedAt, m.wasActive = time.Now(), m.appended.Swap(false)
	}
	return m.wasActive
}

// ProducersActive reports whether a leader on this broker got records between the last two checks. A call makes a new
// check if the last one is older than producerCheckInterval.
func (r *Replicas) ProducersActive() bool { return r.shared.producers.active() }

// producersWait reports whether producers wait for this broker, as their leader or as a follower in sync.
func (s *shared) producersWait() bool {
	leads, follows := s.producers.active(), s.followedProducers.active()
	return leads || follows
}
