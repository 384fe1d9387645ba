package tiering

import (
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
)

const (
	// The backoff after a failed upload doubles up to usualMaxBackoff. In a long outage it grows further, to a fifth of the
	// outage's duration, but at most to outageMaxBackoff.
	usualMaxBackoff  = 30 * time.Second
	outageMaxBackoff = 5 * time.Minute
)

// uploadBackoff delays the next upload after a failure.
type uploadBackoff struct {
	err           error // the last failure; nil after a successful upload
	failedAt      time.Time
	delay         time.Duration // from failedAt to the next upload; 0 outside of an outage
	outageBeganAt time.Time

	firstNeverUploaded int64 // the offset after the highest one that was uploaded
}

// recordFailure begins the next, longer delay.
func (b *uploadBackoff) recordFailure(err error) {
	b.err = err
	b.failedAt = time.Now()
	if b.delay == 0 {
		b.outageBeganAt = b.failedAt
	}
	limit := min(max(time.Since(b.outageBeganAt)/5, usualMaxBackoff), outageMaxBackoff)
	b.delay = backoff.Policy{First: minBackoff, Max: limit}.Next(b.delay)
}

// recordSuccess records an upload up to lastOffset. The outage is over only if no earlier upload has got that far. Otherwise the
// upload merely repeats one that has vanished from the list of remote segments, and the delays must keep growing.
func (b *uploadBackoff) recordSuccess(lastOffset int64) {
	b.err = nil
	if lastOffset >= b.firstNeverUploaded {
		b.firstNeverUploaded = lastOffset + 1
		b.delay = 0
	}
}

// check returns the last failure while the delay lasts.
func (b *uploadBackoff) check() error {
	if time.Since(b.failedAt) < b.delay {
		return b.err
	}
	return nil
}
