package console

import (
	"context"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
)

// versions returns the program and the version of each broker that tells them.
func (r *request) versions() map[int32]string {
	all, err := r.session.versions.get(r.Context(), time.Minute, func(ctx context.Context) map[int32]string {
		metadata, _ := newAdmin(r.client).BrokerMetadata(ctx) // without it, the page shows no versions
		versions := make([]string, len(metadata.Brokers))
		var asking sync.WaitGroup
		for i, b := range metadata.Brokers {
			asking.Go(func() { versions[i] = admin.BrokerVersion(ctx, r.client.Broker(int(b.NodeID)), b.NodeID) })
		}
		asking.Wait()
		found := map[int32]string{}
		for i, b := range metadata.Brokers {
			found[b.NodeID] = versions[i]
		}
		return found
	})
	if err != nil {
		return nil
	}
	return all
}
