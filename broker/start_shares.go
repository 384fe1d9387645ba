package broker

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/internal/copytopic"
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
		CheckHold:      p.review.CheckQueues,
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

// prepareDeadLetterTopic checks a dead letter topic, and creates it if the broker's settings say so. source is
// the topic of the letters.
func (p *parts) prepareDeadLetterTopic(ctx context.Context, topic, source string) error {
	groups := p.configs.Groups()
	err := groups.DeadLetterTarget(ctx, topic)
	if !errors.Is(err, kerr.UnknownTopicOrPartition) || !groups.Limits.DeadLetters.AutoCreate {
		return err
	}
	request, err := p.deadLetterTopicFor(ctx, topic, source)
	if err != nil {
		return err
	}
	if err := p.topics.Create(ctx, []topics.CreateRequest{request}, 2*time.Second, false)[0].Err; !errors.Is(err, kerr.TopicAlreadyExists) {
		return err
	}
	return groups.DeadLetterTarget(ctx, topic) // another broker was faster
}

// deadLetterTopicFor returns the request for a dead letter topic that is as safe as its source. With fewer live brokers than
// the source has replicas, the request fails and the letters wait.
func (p *parts) deadLetterTopicFor(ctx context.Context, topic, source string) (topics.CreateRequest, error) {
	request := topics.CreateRequest{Name: topic, Partitions: -1}
	t, known := p.view.Snapshot().Topic(source)
	if !known || len(t.Partitions) == 0 {
		return request, fmt.Errorf("topic %s: %w", source, kerr.UnknownTopicOrPartition)
	}
	replicas := math.MaxInt16
	for _, partition := range t.Partitions {
		replicas = min(replicas, len(partition.Replicas)) // a partition that moves has more
	}
	request.ReplicationFactor = int16(replicas)
	overrides, err := p.topics.Configs(ctx, []string{source})
	if err != nil {
		return request, err
	}
	settings := copytopic.Inherit(overrides[0].Values, replicas)
	settings[groupconfig.TopicEnable] = "true"
	for name, value := range settings {
		request.Configs = append(request.Configs, topics.ConfigOp{Name: name, Value: &value})
	}
	return request, overrides[0].Err
}
