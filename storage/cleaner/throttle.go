package cleaner

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// minWait is the shortest wait. A shorter one is skipped. Its time stays in the rate, and so adds to a later wait.
const minWait = 10 * time.Millisecond

// throttle counts bytes that were read or written, and waits until the rate allows them or ctx ends. All compactions share the
// rate. perSecond is log.cleaner.io.max.bytes.per.second, and 0 or less means no limit.
func throttle(ctx context.Context, rate *budget.Rate, bytes int, perSecond float64) {
	// A time.Duration cannot express less than a nanosecond. Such a rate is practically unlimited.
	if perSecond <= 0 || float64(bytes)/perSecond < 1e-9 {
		return
	}
	const maxSeconds = 3600 // keeps a tiny rate from overflowing the duration
	perSecond = max(perSecond, float64(bytes)/maxSeconds)
	const noCredit = 0
	wait := rate.Charge(int64(bytes), perSecond, noCredit)
	if wait >= minWait {
		async.Sleep(ctx, wait)
	}
}
