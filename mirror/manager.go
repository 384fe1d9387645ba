package mirror

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/acls"
	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/cluster/topics"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/mirror/internal/copier"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/security/quota"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Config has the parts of a broker that mirrors need.
type Config struct {
	BrokerID    int32
	ClusterID   string
	Settings    *config.Settings
	MemoryBytes int64 // for the responses of sources
	Dial        func(ctx context.Context, address string) (net.Conn, error)
	Features    func() feature.Finalized
	// Reload makes the broker read the configuration of a topic again.
	Reload    func(topic string)
	Producers *pacing.Producers // detects whether producers are active on this broker

	ZooKeeper  *zkmeta.Client
	View       *cluster.View
	Peers      peer.Sender
	Controller Controller
	Topics     *topics.Manager
	Replicas   *replica.Replicas
	Groups     Groups
	ShareState ShareState
	Logger     *slog.Logger

	ACLs         *acls.Store // nil without an authorizer
	Queues       Queues
	GroupConfigs *dynconfig.GroupConfigs
	// CreateInternalTopic creates the topic of a coordinator, unless it exists.
	CreateInternalTopic func(ctx context.Context, topic string) error
}

func (c *Config) source(mirror, clusterID string) source.Config {
	return source.Config{Dir: c.Settings.Broker().MirrorSourcesDir, Mirror: mirror, ClusterID: clusterID, OwnID: c.ClusterID, Dial: c.Dial}
}

// parallelEndCopyCalls is how many partitions end their copy at a time. Each waits for the disk.
const parallelEndCopyCalls = 16

// Manager starts and ends the work for mirrors, as settings and leaderships change. It is safe for concurrent use.
type Manager struct {
	cfg          *Config
	limits       copier.Limits
	running      async.Group
	life         context.Context // ends with Stop
	cancelLife   context.CancelFunc
	endCopySlots *budget.Slots // a semaphore with parallelEndCopyCalls slots
	deleted      chan struct{} // wakes the goroutine that removes what deleted mirrors have left in groups
	updates      atomic.Int64  // counts the calls of update; periodic work uses the count to skip idle passes

	mu      sync.Mutex
	mirrors map[string]*activeMirror
	leaders map[string]map[int32]*leader // the work for the partitions that this broker leads, by topic and partition
}

// activeMirror has this broker's work for one mirror.
type activeMirror struct {
	clusterID string
	copier    *copier.Copier
	task      *task     // copies topics, ACLs and groups, in periodic rounds
	promoter  *promoter // completes a topic's change of state when all its leaders are ready
	cancel    context.CancelFunc
}

// New returns a manager. Call New before the controller can send roles to this broker. Call SettingsChanged once the broker
// runs.
func New(cfg Config) *Manager {
	quotas := cfg.Settings.Broker().Quotas
	rate := quota.NewReplication(quota.Window{Samples: quotas.Samples, Size: quotas.SampleTime})
	m := &Manager{
		cfg:          &cfg,
		limits:       copier.Limits{MemoryBytes: cfg.MemoryBytes, Rate: rate, Producers: cfg.Producers},
		endCopySlots: budget.NewSlots(parallelEndCopyCalls),
		mirrors:      map[string]*activeMirror{},
		leaders:      map[string]map[int32]*leader{},
	}
	m.deleted = make(chan struct{}, 1)
	m.life, m.cancelLife = context.WithCancel(context.Background())
	cfg.Replicas.Subscribe(func(e replica.RoleEvent) {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.update(e.Partition)
	})
	return m
}

// Stop ends all work. The brokers that take over the partitions continue it.
func (m *Manager) Stop(ctx context.Context) error {
	m.cancelLife()
	return m.running.StopWithin(ctx)
}

// Context returns a context that ends when the manager stops. A caller that asks for a mirror's status must give up then.
// Otherwise it could wait for a source, or for a round that will never run.
func (m *Manager) Context() context.Context { return m.life }

// SettingsChanged must be called after the broker's dynamic configuration has changed.
func (m *Manager) SettingsChanged() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.limits.Rate.SetLimit(cmp.Or(m.cfg.Settings.Broker().MirrorBytesPerSecond, quota.NoReplicationLimit))
	defined := m.cfg.Topics.Mirrors.All()
	// Stop the mirrors that were deleted, or now have another source.
	for name, active := range m.mirrors {
		if d := defined[name]; d == nil || d.ClusterID != active.clusterID {
			active.cancel()
			delete(m.mirrors, name)
			async.Signal(m.deleted)
		}
	}
	// Wake the remaining mirrors, whose settings may have changed, and start the new ones. A definition without a cluster id
	// is not valid.
	for name, d := range defined {
		if active := m.mirrors[name]; active != nil {
			async.Signal(active.task.wake)
		} else if d.ClusterID != "" {
			m.mirrors[name] = m.start(d)
		}
		if active := m.mirrors[name]; active != nil {
			active.copier.SetOwnRetention(d.OwnRetention()) // whether the copies keep the records that the source deletes
		}
	}
	for topic := range m.leaders {
		m.updateTopic(topic)
	}
}

func (m *Manager) start(d *mirrorconfig.Mirror) *activeMirror {
	from := m.cfg.source(d.Name, d.ClusterID)
	logger := m.cfg.Logger.With("mirror", d.Name)
	a := &activeMirror{
		clusterID: d.ClusterID,
		copier:    copier.New(from, &m.limits, logger),
		promoter:  newPromoter(m.cfg, d.Name, logger),
		task:      newTask(m.cfg, from, logger),
	}
	a.cancel = m.spawn(a.copier.Run, a.task.run, a.promoter.run,
		func(ctx context.Context) { m.upkeep(ctx, d.Name, a.copier, logger) },
		func(ctx context.Context) { m.watchDrill(ctx, from) })
	return a
}

// spawn runs each function in a goroutine. Their context ends when the manager stops, or the returned function is called.
func (m *Manager) spawn(work ...func(context.Context)) context.CancelFunc {
	ctx, cancel := context.WithCancel(m.life)
	for _, f := range work {
		m.running.Go(func(context.Context) { f(ctx) })
	}
	return cancel
}

// Budgets returns the usage of the memory for the responses of sources.
func (m *Manager) Budgets() []budget.Usage { return []budget.Usage{m.limits.Usage("mirror_responses")} }
