package coordinator

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// confirmTimeout bounds how long other brokers may take to confirm a leadership. They write
// nothing for it. A client that asked a broker which was replaced should soon find the new
// coordinator.
const confirmTimeout = 500 * time.Millisecond

// ConfirmLeader makes sure that this broker still leads the partitions of keys. A broker that
// was replaced may not know it yet, and may not have what the new coordinator has
// acknowledged. What this one returns about the keys after ConfirmLeader is at least as new as
// anything that was acknowledged before the call. Kafka does not check this.
//
// It returns the error of each key that was not confirmed, which is kerr.NotCoordinator. Keys
// are left out if this broker knows that it does not coordinate them. It may ask other
// brokers, all at the same time.
func (r *Runtime[M, A]) ConfirmLeader(ctx context.Context, keys ...string) (unconfirmed map[string]error) {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	partitions := map[*Partition[M, A]][]string{}
	for _, key := range keys {
		if p, err := r.Partition(key); err == nil {
			partitions[p] = append(partitions[p], key)
		}
	}
	var mu sync.Mutex
	var checks sync.WaitGroup
	for p, keys := range partitions {
		checks.Go(func() {
			err := r.cfg.Log.ConfirmLeader(ctx, p.Number, p.Epoch)
			if err == nil {
				return
			}
			r.logger.Debug("could not confirm the leadership of a coordinator's partition", "topic", r.cfg.Topic, "partition", p.Number, "epoch", p.Epoch, "err", err)
			mu.Lock()
			defer mu.Unlock()
			if unconfirmed == nil {
				unconfirmed = map[string]error{}
			}
			for _, key := range keys {
				unconfirmed[key] = kerr.NotCoordinator
			}
		})
	}
	checks.Wait()
	return unconfirmed
}
