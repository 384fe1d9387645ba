package tiering

import (
	"cmp"
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/security/quota"
)

// pool limits how many tasks do one kind of work at a time. They get their turns in order.
type pool struct{ slots chan struct{} }

func newPool(size int) *pool { return &pool{make(chan struct{}, max(size, 1))} }

func (p *pool) acquire(ctx context.Context) (release func(), err error) {
	if err := async.Acquire(ctx, p.slots); err != nil {
		return nil, err
	}
	return func() { <-p.slots }, nil
}

// idle returns the unused part of the pool, from 0 to 1.
func (p *pool) idle() float64 { return 1 - float64(len(p.slots))/float64(cap(p.slots)) }

// copyQuota applies remote.log.manager.copy.max.bytes.per.second. An upload begins when the earlier ones would have ended
// at that rate. So the average holds even if one segment needs longer than the quota's windows.
type copyQuota struct {
	settings func() *remoteconfig.Config
	pauses   metrics.Histogram // in ns

	turn    *pool // guards the fields below
	bytes   int   // of the last upload
	beganAt time.Time
}

func newCopyQuota(settings func() *remoteconfig.Config) *copyQuota {
	return &copyQuota{settings: settings, turn: newPool(1)}
}

// take waits until an upload may begin.
func (q *copyQuota) take(ctx context.Context, bytes int) error {
	asked := time.Now()
	release, err := q.turn.acquire(ctx)
	if err != nil {
		return err
	}
	defer release()
	if q.wait() > 0 {
		defer q.pauses.Since(asked)
	}
	for wait := q.wait(); wait > 0; wait = q.wait() {
		if err := async.Sleep(ctx, min(wait, time.Second)); err != nil { // the limit may change meanwhile
			return err
		}
	}
	q.bytes, q.beganAt = bytes, time.Now()
	return nil
}

func (q *copyQuota) wait() time.Duration {
	limit := cmp.Or(q.settings().CopyQuota.BytesPerSecond, quota.NoReplicationLimit)
	return time.Duration(int64(q.bytes)*int64(time.Second)/limit) - time.Since(q.beganAt)
}
