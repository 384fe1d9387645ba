// Package withdraw disconnects a broker from its clients, and later brings it back without a restart. That happens when the broker
// is cut off from the cluster, or has lost its registration in ZooKeeper. Package cluster/failover decides when. Package cluster
// defines the view, and package replica the roles.
package withdraw

import (
	"context"
	"log/slog"
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/broker/api"
	"github.com/gracchus-mq/gracchus/broker/internal/listener"
	"github.com/gracchus-mq/gracchus/broker/internal/zookeeper"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Broker implements failover.Host: the steps that package failover takes on this broker.
type Broker struct {
	ID           int32
	Listeners    *listener.Set
	Server       *server.Server
	Registration *zookeeper.Registration
	Topics       *zkmeta.Topics
	View         *cluster.View
	Received     *api.Received // the broker epochs that the controller's latest requests were addressed to
	Replicas     *replica.Replicas
	Logger       *slog.Logger
}

// Withdraw makes the broker look like a dead process. It first refuses new connections, and only then resets the open ones.
// Otherwise a client could connect again in between, and would then keep trying this broker as its coordinator.
func (b *Broker) Withdraw() {
	b.Listeners.Suspend()
	b.Server.Withdraw()
}

// Listen accepts connections again. Until Open is called, only brokers are served.
func (b *Broker) Listen(ctx context.Context) error { return b.Listeners.Resume(ctx) }

// Open serves clients.
func (b *Broker) Open() { b.Server.Open() }

// SetMember records whether the broker is a member of the fail-over group, whose brokers watch each other. A member does not register
// by itself in a new ZooKeeper session, because package failover decides when it does.
func (b *Broker) SetMember(member bool) { b.Registration.SetAutomatic(!member) }

// Register registers the broker again, and returns its new broker epoch. It also removes from the view the topics that were
// deleted while the broker was away. The controller would not remove them, because it sends only the topics that exist.
func (b *Broker) Register(ctx context.Context, id session.ID) (int64, error) {
	// Begin with all topics of the view. Those that ZooKeeper still has are taken out below.
	deleted := map[string]*cluster.Topic{}
	for t := range b.View.Snapshot().Topics() {
		deleted[t.Name] = t
	}
	if err := b.Registration.Register(ctx, id); err != nil {
		return 0, err
	}
	names, err := b.Topics.List(ctx, nil)
	if err != nil {
		return 0, err
	}
	for _, name := range names {
		delete(deleted, name)
	}
	b.View.Remove(slices.Collect(maps.Values(deleted)))
	return b.Registration.Epoch(), nil
}

// RolesEpoch returns the latest broker epoch for which the controller has sent all that this broker needs: the cluster's metadata,
// and which partitions the broker leads and follows. When the result reaches the epoch from Register, the broker is up to date.
func (b *Broker) RolesEpoch() int64 {
	metadataEpoch := b.Received.Brokers.Load()      // of the last UpdateMetadata request
	partitionsEpoch := b.Received.Partitions.Load() // of the last UpdateMetadata request with states of partitions
	leaderAndISREpoch := b.Received.Roles.Load()    // of the last LeaderAndIsr request
	s := b.View.Snapshot()
	switch {
	case s.TopicCount() == 0: // the controller has no states of partitions to send
		return metadataEpoch
	case !s.HasReplica(b.ID): // the controller has no LeaderAndIsr request to send
		return partitionsEpoch
	}
	return min(partitionsEpoch, leaderAndISREpoch)
}
