package failover

import (
	"context"
	"log/slog"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Config is what an Agent needs.
type Config struct {
	BrokerID  int32
	ClusterID string
	Listener  string // the name of the inter-broker listener
	Settings  *config.Settings
	ZooKeeper *zkmeta.Client
	Peers     *peer.Pool
	Replicas  Replicas
	View      *cluster.View
	// Report passes the broken links to this broker's controller. It must return at once.
	Report func(cluster.LinkReport)
	Logger *slog.Logger
}

// Host is the broker in which an agent runs. If the other brokers end its registration while it is still running, it comes back in
// steps. The agent calls Withdraw, Listen and Register. It waits until the controller has sent the broker's roles. Then it calls
// Open.
type Host interface {
	// Withdraw stops listening, and resets all connections.
	Withdraw()
	// Listen listens again after Withdraw, and serves only brokers.
	Listen(context.Context) error
	// Open begins to serve clients. It is called after the start, and after Listen.
	Open()
	// SetMember tells the broker whether it takes part in fail-over. If so, its agent registers it in a new ZooKeeper session.
	// Otherwise the broker registers itself.
	SetMember(bool)
	// Register registers the broker again, and returns its broker epoch.
	Register(context.Context, session.ID) (int64, error)
	// RolesEpoch returns the latest broker epoch for which the controller has sent the roles and the metadata.
	RolesEpoch() int64
	// CheckRoles reads ZooKeeper, and gives up the leaderships that the controller has moved to other brokers.
	CheckRoles(context.Context) error
}

// Replicas are the partitions of the broker.
type Replicas interface {
	// TakeSilentLeaders returns the leaders that have not responded to a fetch since the last call.
	TakeSilentLeaders() []int32
	// LastFetchFailure returns when a fetch from any leader has last failed.
	LastFetchFailure() time.Time
	// ReleaseAcks completes the produce requests with acks=1 that were held back while [Agent.Unconfirmed] was true.
	ReleaseAcks(canBeEvicted bool)
}
