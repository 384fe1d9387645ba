package broker

import (
	"context"

	"github.com/gracchus-mq/gracchus/cluster/producerid"
)

// buildProducerIDs builds the allocator of producer ids, which asks the controller for blocks.
func (p *parts) buildProducerIDs(context.Context) (err error) {
	p.producerIDs, err = producerid.New(producerid.Config{
		BrokerID:    p.id,
		BrokerEpoch: p.registration.Epoch,
		OldIDs:      oldProducers(p.settings),
		Logger:      p.logger,
	}, p.peers, p.view)
	return err
}
