package console

import (
	"context"
	"net/http"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// semaphore limits how many requests do something at a time.
type semaphore chan struct{}

// acquire waits for a free place. The caller calls release at the end.
func (s semaphore) acquire(ctx context.Context) (release func(), err error) {
	if async.Acquire(ctx, s) != nil {
		return nil, problem{status: http.StatusServiceUnavailable, title: "The console is busy", text: "Others are reading pages or messages. Try again soon."}
	}
	return func() { <-s }, nil
}
