package broker

import (
	"context"

	"github.com/gracchus-mq/gracchus/cluster/producerid"
)

// buildProducerIDs builds the allocator of producer ids.
//
// Before a mirror copies batches from another cluster, this cluster moves on to a new range of ids, so that no new producer gets
// the id of a copied batch. OldIDs returns the end of the earlier range, and the allocator drops its blocks in that range.
func (p *parts) buildProducerIDs(context.Context) (err error) {
	p.producerIDs, err = producerid.New(producerid.Config{
		BrokerID:    p.id,
		BrokerEpoch: p.registration.Epoch,
		OldIDs:      oldProducerIDLimit(p.settings),
		Logger:      p.logger,
	}, p.peers, p.view)
	return err
}
