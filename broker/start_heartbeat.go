package broker

import (
	"context"

	"github.com/gracchus-mq/gracchus/tiering/heartbeat"
)

// startHeartbeat shows in the bucket that this broker uses it. It does not wait for the store.
func (p *parts) startHeartbeat(context.Context) error {
	cfg := p.cfg.Remote
	if cfg == nil {
		return nil
	}
	p.heartbeat = heartbeat.NewWriter(heartbeat.Config{
		Bucket: p.tiering.store.Bucket(), KeyPrefix: cfg.Objects.KeyPrefix, Cluster: p.clusterID, Broker: p.id,
		Interval: cfg.TaskInterval, Topics: p.tieredPartitionCounts, Logger: p.logger,
	})
	p.heartbeat.Start()
	return nil
}

// tieredPartitionCounts returns the partition counts of the tiered topics that have a log here, by topic id.
func (p *parts) tieredPartitionCounts() map[string]int32 {
	counts, cluster := map[string]int32{}, p.view.Snapshot()
	for _, log := range p.store.Logs() {
		if id := log.Metadata.TopicID(); log.Tier.Enabled() && !id.IsZero() {
			counts[id.String()] = 0 // until the controller has told this broker
			if topic, ok := cluster.TopicByID(id); ok {
				counts[id.String()] = int32(len(topic.Partitions))
			}
		}
	}
	return counts
}
