package doctor

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
)

// askWaits asks the brokers which partitions wait for replicas.
func (r *Report) askWaits(ctx context.Context, cl *kgo.Client, brokers []int32) admin.Waits {
	waits, err := admin.AskWaits(ctx, cl, brokers, limit/4)
	if err != nil {
		r.skip("partitions that wait for replicas", err)
	}
	return waits
}

// retryTimeout is how long the client repeats a request. The checks of queues list the offsets of whole topics, and the
// leader of a waiting partition refuses that each time.
func retryTimeout(key int16) time.Duration {
	if key == kmsg.ListOffsets.Int16() {
		return 500 * time.Millisecond
	}
	return 30 * time.Second // kgo's default
}
