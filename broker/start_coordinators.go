package broker

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/broker/internal/coordinators"
	"github.com/gracchus-mq/gracchus/cluster/topics"
)

// buildCoordinators builds the coordinators. From then on they learn which partitions of their topics
// this broker leads.
func (p *parts) buildCoordinators(context.Context) (err error) {
	p.coordinators, err = coordinators.New(coordinators.Deps{
		BrokerID:       p.id,
		Config:         p.cfg,
		GroupLimits:    p.configs.Groups().Limits,
		GroupSettings:  p.configs.Groups().Watcher.Settings,
		Sizes:          p.sizes,
		Features:       p.features.Finalized,
		Replicas:       p.replicas,
		View:           p.view,
		Peers:          p.peers,
		PartitionsOf:   p.zk.Topics.PartitionCount,
		TopicIDs:       p.review.ExistingTopicIDs,
		MayReturn:      p.review.MayReturn,
		CreateTopic:    p.createInternalTopic,
		NextProducerID: p.producerIDs.Next,
		RecordLosses:   p.losses.Record,
		Logger:         p.levels.Logger,
	})
	if err != nil {
		return err
	}
	p.budgets.Add(p.coordinators.Budgets)
	return nil
}

// createInternalTopic creates the topic of a coordinator, unless it exists or is being created.
func (p *parts) createInternalTopic(ctx context.Context, topic string) error {
	err := p.topics.AutoCreate(ctx, topic)
	if errors.Is(err, kerr.TopicAlreadyExists) || errors.Is(err, topics.ErrBeingCreated) {
		return nil
	}
	return err
}
