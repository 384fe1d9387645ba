package tiering

import (
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

const (
	// While there are producers, an upload sleeps for uploadPause after each uploadSlice of work.
	uploadSlice = 100 * time.Microsecond
	uploadPause = 200 * time.Microsecond
	// producerCheckInterval is the shortest time between two checks for producers. Each check visits all topics.
	producerCheckInterval = 250 * time.Millisecond
)

// pacer makes one upload give way to producers. It sleeps, because Go looks for new requests mainly when a processor
// has nothing to run. One goroutine at a time uses it.
//
// The pauses must not let the disk fill up. So there are none while all copiers are busy, or once the partition has
// grown by a quarter of the uploaded segment.
type pacer struct {
	producersActive func() bool
	copiers         *pool
	endOffset       func() int64
	hurryAt         int64 // an end offset
	resumedAt       time.Time
}

func newPacer(s *remote.Segment, endOffset func() int64, copiers *pool, producersActive func() bool) *pacer {
	return &pacer{producersActive: producersActive, copiers: copiers, endOffset: endOffset, hurryAt: endOffset() + (s.End+1-s.Start)/4}
}

// pause is for bucket.WithPause.
func (p *pacer) pause() {
	if time.Since(p.resumedAt) >= uploadSlice && p.copiers.idle() > 0 && p.endOffset() < p.hurryAt && p.producersActive() {
		time.Sleep(uploadPause)
		p.resumedAt = time.Now()
	}
}

// traffic is the part of replica.Replicas that counts the bytes of clients.
type traffic interface {
	Activity(yield func(topic string, in, out int64)) int64
}

// producerMonitor finds out whether this broker has producers. It is safe for concurrent use.
type producerMonitor struct {
	mu        sync.Mutex
	checkedAt time.Time
	bytes     int64
	changed   bool
}

// active reports whether producers have written between the last two checks.
func (m *producerMonitor) active(t traffic) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.checkedAt) >= producerCheckInterval {
		var bytes int64
		t.Activity(func(topic string, in, _ int64) {
			if topic != remoteconfig.MetadataTopicName { // each upload writes there
				bytes += in
			}
		})
		m.checkedAt, m.bytes, m.changed = time.Now(), bytes, bytes != m.bytes
	}
	return m.changed
}
