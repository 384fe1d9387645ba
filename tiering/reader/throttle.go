package reader

import (
	"cmp"
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/security/quota"
)

// throttle applies remote.log.manager.fetch.max.bytes.per.second to the loads. It also measures how long they wait. The lock of
// the cache that owns it guards it.
type throttle struct {
	settings    func() *remoteconfig.Config
	rate        *quota.Replication // measures the bytes per second, as for throttled replication; the method exceeded creates it
	waitBeganAt time.Time          // when loads began to wait, or zero
	checkedAt   time.Time          // the last call of the method exceeded
}

// limit returns the current limit in bytes per second. It is practically infinite if none is set.
func (t *throttle) limit() int64 {
	return cmp.Or(t.settings().FetchQuota.BytesPerSecond, quota.NoReplicationLimit)
}

// loadSizeLimit returns the quota of an eighth of a second. A load of that size does not hold up the others for long. cache.plan
// may still choose a larger load, for example to complete a batch.
func (t *throttle) loadSizeLimit() int64 { return t.limit() / 8 }

// exceeded reports whether loads must wait. When a wait ends, it records its duration in s.throttled.
func (t *throttle) exceeded(s *stats) bool {
	if t.rate == nil {
		q := t.settings().FetchQuota
		t.rate = quota.NewReplication(quota.Window{Samples: max(q.Samples, 1), Size: cmp.Or(q.SampleTime, time.Second)})
	}
	t.rate.SetLimit(t.limit())
	now := time.Now()
	// A load that waits calls exceeded again and again. After goneAfter without a call, its consumer has left, and the idle
	// time must not count as a wait.
	if now.Sub(t.checkedAt) >= goneAfter {
		t.waitBeganAt = time.Time{}
	}
	t.checkedAt = now
	exceeded := t.rate.Exceeded(now)
	switch {
	case exceeded && t.waitBeganAt.IsZero():
		t.waitBeganAt = now
	case !exceeded && !t.waitBeganAt.IsZero():
		s.throttled.Since(t.waitBeganAt) // adds the length of the wait to the histogram
		t.waitBeganAt = time.Time{}
	}
	return exceeded
}

// record counts the bytes of a load. exceeded must have been called before.
func (t *throttle) record(bytes int64) { t.rate.Record(int(bytes), time.Now()) }
