package admin

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// LastRequests is how long a command still waits for brokers after it was told to end.
const LastRequests = 5 * time.Second

// Linger returns a context that ends [LastRequests] after ctx. It is for the requests that hand work over.
func Linger(ctx context.Context) (context.Context, context.CancelFunc) {
	lasting, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		_ = async.Sleep(lasting, LastRequests) // both results end it
		cancel()
	})
	return lasting, func() {
		stop()
		cancel()
	}
}
