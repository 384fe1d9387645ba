package broker

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/internal/groupconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	batches "github.com/gracchus-mq/gracchus/replica/produce"
	"github.com/gracchus-mq/gracchus/share"
)

// buildShares builds the part that delivers records to share groups.
func (p *parts) buildShares(context.Context) (err error) {
	groups := p.configs.Groups()
	sender := &batches.Sender{BrokerID: p.id, View: p.view, Replicas: p.replicas, Peers: p.peers, MaxRequestBytes: p.cfg.Network.MaxRequestBytes}
	p.shares, err = share.New(share.Config{
		MaxSessions:    int(groups.Limits.Share.MaxSessions),
		MemoryBytes:    p.env.heapShare(16),
		Settings:       groups.Watcher.Settings,
		View:           p.view,
		Replicas:       p.replicas,
		Store:          p.coordinators.ShareClient,
		PrepareLetters: p.prepareDeadLetterTopic,
		Produce: func(ctx context.Context, to protocol.TopicPartition, batch []byte, retry bool) error {
			_, err := sender.Send(ctx, to, batch, batches.Options{Retry: retry, Oversize: record.Batch(batch).Count() == 1})
			return err
		},
		Logger: p.levels.Logger(shareLogger),
	})
	if err == nil {
		p.coordinators.ShareClient.OnReset(p.shares.Reset)
	}
	return err
}

// prepareDeadLetterTopic checks a dead letter topic, and creates it if the broker's settings say so.
func (p *parts) prepareDeadLetterTopic(ctx context.Context, topic string) error {
	groups := p.configs.Groups()
	err := groups.DeadLetterTarget(ctx, topic)
	if !errors.Is(err, kerr.UnknownTopicOrPartition) || !groups.Limits.DeadLetters.AutoCreate {
		return err
	}
	enable := "true"
	request := topics.CreateRequest{Name: topic, Partitions: -1, ReplicationFactor: -1, Configs: []topics.ConfigOp{{Name: groupconfig.TopicEnable, Value: &enable}}}
	if err := p.topics.Create(ctx, []topics.CreateRequest{request}, 2*time.Second, false)[0].Err; !errors.Is(err, kerr.TopicAlreadyExists) {
		return err
	}
	return groups.DeadLetterTarget(ctx, topic) // another broker was faster
}
