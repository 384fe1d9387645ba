package broker

import (
	"cmp"
	"context"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	replicaproduce "github.com/gracchus-mq/gracchus/replica/produce"
	"github.com/gracchus-mq/gracchus/share"
)

// buildShares builds the component that delivers records to share groups. sender writes their dead letters.
func (p *parts) buildShares(context.Context) (err error) {
	groups := p.configs.Groups()
	sender := &replicaproduce.Sender{
		BrokerID:        p.id,
		View:            p.view,
		Replicas:        p.replicas,
		Peers:           p.peers,
		MaxRequestBytes: p.cfg.Network.MaxRequestBytes,
	}
	// The limit of sessions follows the size of the host, unless the user has set it.
	sessions := p.sizes.ShareSessions()
	if p.cfg.GroupProperties["group.share.max.share.sessions"] != "" {
		sessions = int(groups.Limits.Share.MaxSessions)
	}
	p.shares, err = share.New(share.Config{
		BrokerID:       p.id,
		MaxSessions:    sessions,
		MaxClaims:      p.sizes.ShareClaims(),
		Decoders:       p.sizes.Decoders(),
		LetterWriters:  p.sizes.DeadLetterWriters(),
		MemoryBytes:    cmp.Or(groups.Limits.Share.MemoryBytes, p.sizes.ShareBytes()),
		Settings:       groups.Watcher.Settings,
		View:           p.view,
		Replicas:       p.replicas,
		Store:          p.coordinators.ShareClient,
		GroupsWith:     groups.Watcher.GroupsWith,
		DescribeGroups: share.GroupClient{View: p.view, Sender: p.peers}.Describe,
		// To test whether a record crashes a member, a broker gives the member only that record. It first sends a claim, which asks the
		// other brokers to give the member no records for a while.
		SendClaim: share.GroupClient{View: p.view, Sender: p.peers}.Claim,
		// After a restore from a backup, deliveries wait until the operator has confirmed that the restored settings are right.
		CheckHold: p.review.CheckQueues,
		PrepareLetters: func(ctx context.Context, topic, source string) error {
			// p.topics must be read at the time of the call, because it is built later, with the server.
			return deadLetterTopics{groups: groups, view: p.view, topics: p.topics}.prepare(ctx, topic, source)
		},
		Produce: func(ctx context.Context, to protocol.TopicPartition, batch []byte, retry bool) error {
			// A single dead letter may exceed max.message.bytes, because it cannot be split and has no other place to go.
			isSingle := record.Batch(batch).Count() == 1
			_, err := sender.Send(ctx, to, batch, replicaproduce.Options{Retry: retry, Oversize: isSingle})
			return err
		},
		Logger: p.levels.Logger(shareLogger),
	})
	if err != nil {
		return err
	}
	p.coordinators.ShareClient.OnReset(p.shares.Reset)
	p.budgets.Add(p.shares.Budgets)
	return nil
}
