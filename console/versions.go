package console

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/admin"
)

// versions returns the program and the version of each broker, such as "Kafka 3.9", or "" if the broker does not tell them.
// It asks all brokers at the same time. The user's session caches the result for a minute.
func (c clusterReader) versions(ctx context.Context) map[int32]string {
	all, _ := c.session.versions.get(ctx, time.Minute, func(ctx context.Context) (map[int32]string, error) {
		metadata, err := kadm.NewClient(c.client).BrokerMetadata(ctx) // after an error it has no brokers, so none is asked
		versions, _ := admin.AskAll(metadata.Brokers, func(b kadm.BrokerDetail) (string, error) {
			return admin.BrokerVersion(ctx, c.client.Broker(int(b.NodeID)), b.NodeID), nil
		})
		found := map[int32]string{}
		for i, b := range metadata.Brokers {
			found[b.NodeID] = versions[i]
		}
		return found, err
	})
	return all // after an error, the page shows no versions
}
