package group

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cluster/feature"
)

// CheckConsumerProtocol returns an error unless the brokers can serve a group with the consumer protocol of KIP-848.
// Without this check, kgo would silently fall back to the classic protocol.
func CheckConsumerProtocol(ctx context.Context, cl connect.Cluster, name string) error {
	g, err := admin.GroupState(ctx, cl.Client.Client, name)
	if err == nil && g.Type == admin.ConsumerGroup {
		return nil // the group already uses the protocol
	}
	versions, err := admin.Versions(ctx, cl)
	if err != nil {
		return err
	}
	const heartbeatVersion = 1 // the version of Kafka 4
	const featureLevel = 1     // this level of group.version enables the protocol in the whole cluster
	if !admin.Knows(versions, kmsg.ConsumerGroupHeartbeat, heartbeatVersion) || !admin.HasFeature(versions, feature.Group, featureLevel) {
		return errors.New("--group-protocol consumer needs Gracchus or Kafka 4 on every broker; " +
			"leave it out to use the classic protocol")
	}
	return nil
}
