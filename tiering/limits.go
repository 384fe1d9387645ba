package tiering

import (
	"cmp"
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/security/quota"
)

// Budgets reports how many uploads to remote storage run, and how many may run at once.
func (m *Manager) Budgets() []budget.Usage {
	return []budget.Usage{m.segmentStore.uploaders.Usage("uploads")}
}

// uploadQuota applies remote.log.manager.copy.max.bytes.per.second. An upload begins when the previous one would have ended
// at that rate. For example, at 10 MB/s the upload after a segment of 1,000 MB begins 100 s later. A quota that counts bytes in
// windows of a few seconds would forget such a segment too early. A budget.Rate would not apply a new limit to a running wait.
type uploadQuota struct {
	settings func() *remoteconfig.Config
	pauses   metrics.Histogram // how long the quota has delayed uploads, in ns

	// lock guards the fields below. It is a semaphore with one slot, because a context cannot end the wait for a mutex.
	lock    *budget.Slots
	bytes   int       // the size of the last upload
	beganAt time.Time // when the last upload began
}

func newUploadQuota(settings func() *remoteconfig.Config) *uploadQuota {
	return &uploadQuota{settings: settings, lock: budget.NewSlots(1)}
}

// take waits until an upload of this many bytes may begin. It holds the lock meanwhile, so further uploads wait behind it.
func (q *uploadQuota) take(ctx context.Context, bytes int) error {
	asked := time.Now()
	if err := q.lock.Acquire(ctx); err != nil {
		return err
	}
	defer q.lock.Release()
	if q.wait() > 0 {
		defer q.pauses.Since(asked)
	}
	for wait := q.wait(); wait > 0; wait = q.wait() {
		if err := async.Sleep(ctx, min(wait, time.Second)); err != nil { // look each second whether the limit has changed
			return err
		}
	}
	q.bytes = bytes
	q.beganAt = time.Now()
	return nil
}

// wait returns the time until the next upload may begin. It is not positive if the upload may begin now.
func (q *uploadQuota) wait() time.Duration {
	limit := cmp.Or(q.settings().UploadQuota.BytesPerSecond, quota.NoReplicationLimit) // 0 becomes the largest int64
	timeAtLimit := time.Duration(int64(q.bytes) * int64(time.Second) / limit)          // how long the last upload takes at that rate
	return timeAtLimit - time.Since(q.beganAt)
}
