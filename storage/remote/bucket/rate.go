package bucket

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// rateCredit limits bursts: after an idle time, the bytes of at most this much time may be sent without a wait.
const rateCredit = time.Second

type rateKey struct{}

type rateLimit struct {
	rate      *budget.Rate
	perSecond float64
}

// WithRate returns a context that limits the bytes per second of Put, together with all uploads that share r. 0 means no limit.
// An upload waits before each part, and then sends the part at full speed. So the wait does not count for the time-outs of a request.
func WithRate(ctx context.Context, r *budget.Rate, bytesPerSecond int64) context.Context {
	return context.WithValue(ctx, rateKey{}, rateLimit{rate: r, perSecond: float64(bytesPerSecond)})
}

// waitForRate waits until the context's rate allows n more bytes.
func waitForRate(ctx context.Context, n int64) error {
	l, _ := ctx.Value(rateKey{}).(rateLimit)
	if l.perSecond <= 0 {
		return ctx.Err()
	}
	wait := l.rate.Charge(n, l.perSecond, rateCredit)
	err := async.Sleep(ctx, wait)
	if err != nil {
		l.rate.Charge(-n, l.perSecond, rateCredit) // the bytes will not be sent, so give them back
	}
	return err
}
