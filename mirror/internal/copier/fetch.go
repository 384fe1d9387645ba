package copier

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/replica"
)

const (
	maxWait = 500 * time.Millisecond // how long the source may hold a fetch while it has no records
	// followerWait replaces maxWait while a partition is outside of the session, because it waits for its followers or reads ahead.
	followerWait = 10 * time.Millisecond
	// minIdleInterval is the least time between fetches without records, so that a source which responds at once causes no busy loop.
	minIdleInterval = 100 * time.Millisecond
	maxThrottle     = 30 * time.Second // the longest pause that the fetcher makes for a quota of the source
)

// attempt describes a fetch. The method adapt chooses the next fetch sizes from it.
type attempt struct {
	beganAt    time.Time
	maxWait    time.Duration
	took       time.Duration
	askedBytes int64      // the request's MaxBytes
	tickBefore int64      // fetcher.serveClock before the fetch; that clock ticks whenever a partition gets records
	first      *Partition // the request's first partition, which must get a batch whatever the size limits; may be nil
}

// fetch sends one request, and applies its response.
func (f *fetcher) fetch(ctx context.Context) error {
	a := attempt{beganAt: f.activity.begin(awaitsResponse), tickBefore: f.serveClock} // begin returns the current time
	// Three things limit the size of the response: this fetcher's share of the memory, the rate limit of mirrors, and f.sizes,
	// which shrink while the source fails to serve large fetches.
	memoryShare := f.copier.sessionMemory()
	maxBytes, rateWait := f.copier.Rate.Next(a.beganAt, minFetchBytes, memoryShare)
	if rateWait > 0 {
		f.activity.setLastObstacle(awaitsRate)
	}
	if rateWait > 0 || len(f.session.members) == 0 { // nothing can be fetched now
		return async.Sleep(ctx, min(max(rateWait, followerWait), maxWait))
	}
	a.maxWait = maxWait
	if len(f.paused) > 0 || f.ahead.turn != nil { // the partitions outside of the session can go on only between fetches
		a.maxWait = followerWait
	}
	a.askedBytes = min(maxBytes, f.sizes.total)
	f.session.limitPartitions(int32(f.sizes.partition))
	resp, err := f.conn.Fetch(ctx, f.session.request(int32(a.askedBytes), a.maxWait))
	if errors.Is(err, source.ErrRedirected) {
		// The leader has named a read replica. The connection now uses an older Fetch version, which needs a new session.
		f.session.reset()
		return nil
	}
	if err != nil {
		return err
	}
	a.took = time.Since(a.beganAt)
	a.first = f.session.first
	if err := f.session.responded(resp); err != nil {
		return err
	}
	if resp.ErrorCode != 0 {
		return nil // the source has dropped the session, and the call above has reset it for the next fetch
	}
	if memoryShare < responseBytes && replica.FillsMemoryShare(resp, memoryShare) {
		f.copier.shortages.CountRefusal() // a metric: more memory would have allowed a larger response
	}
	bytes, largest := f.apply(ctx, resp)
	f.sizes.addReceived(time.Now(), bytes)
	throttle := throttleOf(resp)
	if throttle > 0 {
		f.ahead.holdFor(throttle + quotaWindow) // more connections would share the same quota
	}
	if f.ahead.turn != nil {
		f.ahead.trial.bytes += bytes // the trial measures the whole fetcher's rate while it reads ahead
	} else if largest != nil {
		f.considerReadAhead(ctx, largest, float64(bytes)/time.Since(a.beganAt).Seconds())
	}
	return f.prepareNextFetch(ctx, a, bytes, throttle)
}

// throttleOf returns the pause that the source's quota demands.
func throttleOf(resp *kmsg.FetchResponse) time.Duration {
	return min(time.Duration(resp.ThrottleMillis)*time.Millisecond, maxThrottle)
}

// prepareNextFetch adapts the sizes and makes any pause, after a response with this many bytes of records.
func (f *fetcher) prepareNextFetch(ctx context.Context, a attempt, bytes int64, throttle time.Duration) error {
	// A throttled response may be empty although the source has records, so it would not show that a partition has caught up.
	if throttle == 0 {
		f.lastSuccessAt.Store(new(a.beganAt))
	}
	adaptErr := f.adapt(ctx, a, bytes, throttle)
	restOfIdleInterval := min(a.maxWait, minIdleInterval) - a.took
	sleepErr := f.sleepAfterFetch(ctx, bytes, throttle, restOfIdleInterval) // the pause applies even after adaptErr
	if adaptErr != nil {
		return adaptErr
	}
	return sleepErr
}

// adapt chooses the sizes of the next fetches.
func (f *fetcher) adapt(ctx context.Context, a attempt, bytes int64, throttle time.Duration) error {
	if throttle == 0 {
		return f.checkForMiss(ctx, a, bytes) // reacts if the source has left out records that it has, and otherwise lets the sizes grow
	}
	if bytes == 0 { // the quota has emptied the response
		f.activity.setLastObstacle(awaitsQuota)
		now := f.activity.begin(awaitsQuota)
		f.sizes.onThrottled(now, throttle)
	}
	return nil
}

// sleepAfterFetch sleeps for the throttle time. After two empty responses in a row, it sleeps for at least restOfIdleInterval.
func (f *fetcher) sleepAfterFetch(ctx context.Context, bytes int64, throttle, restOfIdleInterval time.Duration) error {
	duration := throttle
	if f.lastWasEmpty && bytes == 0 {
		duration = max(duration, restOfIdleInterval)
	}
	f.lastWasEmpty = bytes == 0
	return async.Sleep(ctx, duration)
}
