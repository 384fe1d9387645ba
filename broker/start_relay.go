package broker

import (
	"cmp"
	"context"

	"github.com/gracchus-mq/gracchus/relay"
)

// startRelay starts the forwarding, with one worker for each partition of a relay topic that this broker leads.
func (p *parts) startRelay(ctx context.Context) (err error) {
	p.relay, err = relay.New(relay.Config{
		BrokerID:          p.id,
		MaxRequestBytes:   p.cfg.Network.MaxRequestBytes,
		MemoryBytes:       cmp.Or(p.cfg.RelayMemoryBytes, p.sizes.RelayBytes()),
		CacheBytes:        p.sizes.RelayCacheBytes(),
		PayloadSlots:      p.sizes.Decoders(),     // how many workers may hold decompressed records at a time
		LargePayloadSlots: p.sizes.LargeBatches(), // how many of those may hold very large ones
		View:              p.view,
		Replicas:          p.replicas,
		Peers:             p.peers,
		NextProducerID:    p.producerIDs.Next,
		StoredPartitions:  p.zk.Topics.PartitionCount,
		RecordLosses:      p.losses.Record,
		Logger:            p.levels.Logger(relayLogger),
	})
	if err != nil {
		return err
	}
	p.budgets.Add(p.relay.Budgets)
	p.configs.OnTopicChange(p.relay.TopicChanged)
	return p.relay.Start(ctx)
}
