package state

import (
	"cmp"
	"context"
	"errors"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// maxWaitingAll limits the requests that wait for an earlier write of their share-partition, over all share-partitions.
const maxWaitingAll = 10_000

// Settings are the settings of a Coordinator. They do not change while the broker runs.
type Settings = groupconfig.ShareState

// SettingsOf completes the settings of a broker. memoryBytes is the default for gracchus.share.state.memory.bytes.
func SettingsOf(s Settings, memoryBytes int64) Settings {
	s.MemoryBytes = cmp.Or(s.MemoryBytes, memoryBytes)
	return s
}

// Config is what a Coordinator needs. Logger is optional.
type Config struct {
	Settings
	Loads int // how many partitions are loaded at a time
	// PartitionsOf reads from ZooKeeper how many partitions a topic has, 0 if it does not exist.
	PartitionsOf func(ctx context.Context, topic string) (int32, error)
	// TopicIDs reads the ids of all topics from ZooKeeper.
	TopicIDs func(ctx context.Context) (map[protocol.TopicID]bool, error)
	Logger   *slog.Logger
}

// Coordinator is the share coordinator. It stores the delivery states of share-partitions in those partitions of
// __share_group_state that this broker leads. Safe for concurrent use.
type Coordinator struct {
	coordinator.Service // the same runtime as in the field states; it provides RoleChanged and the other methods for the broker

	cfg    Config
	limits *limits
	log    coordinator.Log
	view   *cluster.View
	states *coordinator.Runtime[*machine, action]

	maintenance async.Group
}

type (
	entry     = coordinator.Entry[*machine, action]
	partition = coordinator.Partition[*machine, action]
)

// New returns a Coordinator that coordinates nothing yet. The caller must pass it every change of this broker's roles
// through RoleChanged, beginning with the first.
func New(cfg Config, log coordinator.Log, view *cluster.View) (*Coordinator, error) {
	if cfg.PartitionsOf == nil || cfg.TopicIDs == nil || log == nil || view == nil {
		return nil, errors.New("share coordinator: numbers of partitions, topic ids, the log and the view are required")
	}
	hasTimes := cfg.WriteTimeout > 0 && cfg.PruneInterval > 0 && cfg.ColdSnapshotInterval > 0
	if !hasTimes || cfg.LoadBufferBytes <= 0 || cfg.MemoryBytes <= 0 {
		return nil, errors.New("share coordinator: timeout, intervals, load buffer and memory must be positive")
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	c := &Coordinator{cfg: cfg, log: log, view: view}
	c.limits = limitsOf(cfg)
	c.states = coordinator.New(coordinator.Config[*machine, action]{
		Topic: protocol.ShareGroupStateTopic,
		Keys:  "share-partitions",
		New: func(name string) *machine {
			key, _ := ParseKey(name)
			return newMachine(key, c.limits)
		},
		NewLoader: func() coordinator.Loader[*machine] { return newLoader(c.limits) },
		Do:        c.do,
		LogStart: &coordinator.LogStart[*machine]{
			Interval:     cfg.PruneInterval,
			OldestNeeded: func(m *machine) (int64, bool) { return m.snapshotOffset, m.exists },
		},
		PartitionCount:  func(ctx context.Context) (int32, error) { return cfg.PartitionsOf(ctx, protocol.ShareGroupStateTopic) },
		Log:             log,
		Acks:            -1, // all in-sync replicas
		AppendTimeout:   cfg.WriteTimeout,
		LoadBufferBytes: cfg.LoadBufferBytes,
		Loads:           cfg.Loads,
		Codec:           record.Codec(cfg.Codec),
		CompressLarge:   true,
		Max:             coordinator.Usage{Bytes: int(cfg.MemoryBytes), Requests: maxWaitingAll},
		MaxBytesSetting: "gracchus.share.state.memory.bytes",
		Logger:          cfg.Logger,
	})
	c.Service = c.states
	return c, nil
}

// Start begins to serve requests. The context limits the start only.
func (c *Coordinator) Start(ctx context.Context) error {
	if err := c.states.Start(ctx); err != nil {
		return err
	}
	c.maintenance.Go(c.maintain)
	return nil
}

// Stop responds to all waiting requests with kerr.NotCoordinator, and to later ones with
// kerr.CoordinatorNotAvailable.
func (c *Coordinator) Stop() {
	c.states.Stop()
	c.maintenance.Stop()
}

// Handle handles a request. Its Op must not be OpReset, which is for the leader of a partition, and not for the coordinator. r.Respond
// is called before Handle returns, or later by the goroutine that acknowledges a write. r must not change before that call.
//
// Errors are kerr.InvalidRequest, CoordinatorNotAvailable, CoordinatorLoadInProgress, NotCoordinator,
// UnknownTopicOrPartition, FencedLeaderEpoch, FencedStateEpoch and ErrNotInitialized.
func (c *Coordinator) Handle(r *Request) { c.handle(r.Key.String(), r) }

// handle implements Handle. name is r.Key.String().
func (c *Coordinator) handle(name string, r *Request) {
	e, err := c.entry(name, r)
	switch {
	case err != nil:
		const unknownCount = -1
		r.Respond(Result{Summary: Summary{CompleteCount: unknownCount}, Err: err})
		return
	case e == nil:
		r.Respond(Result{Summary: noState})
		return
	}
	var fx effects
	m, now := e.Begin() // locks the state machine; End unlocks it, and carries out fx
	m.handle(now, r, &fx)
	e.End(&fx)
}

// entry returns the entry of the state machine that handles a request. It returns nil and no error if the
// share-partition has no state, and the request needs none.
func (c *Coordinator) entry(name string, r *Request) (e *entry, err error) {
	if err := r.validate(); err != nil {
		return nil, err
	}
	if e, err = c.states.Get(name); err != nil {
		return nil, err
	}
	switch {
	case e != nil && r.Op == OpDelete: // a state can be deleted even if its topic is gone
		return e, nil
	case e == nil && (r.Op == OpRead || r.Op == OpWrite):
		return nil, ErrNotInitialized
	case !hasPartition(c.view.Snapshot(), r.Key):
		return nil, kerr.UnknownTopicOrPartition
	case e != nil:
		return e, nil
	case r.Op == OpInitialize:
		return c.states.GetOrCreate(name)
	}
	return nil, nil // OpDelete or OpSummary without a state
}

func hasPartition(s *cluster.Snapshot, k Key) bool {
	_, known := partitionOf(s, k)
	return known
}

func partitionOf(s *cluster.Snapshot, k Key) (*cluster.Partition, bool) {
	t, known := s.TopicByID(k.TopicID)
	if !known {
		return nil, false
	}
	return t.Partition(k.Partition)
}

// do carries out an action of a state machine.
func (c *Coordinator) do(e *entry, a action) {
	switch a.kind {
	case trimLog:
		// A large snapshot is complete. Older records of the log may now be unnecessary.
		// If the goroutine cannot start, the periodic maintenance does this work.
		_ = e.Partition.Go(func(ctx context.Context) { c.trimLogAfterSnapshot(ctx, e, a.snapshot) })
	case lookUpAgain: // the request has reached a state machine that was removed meanwhile
		err := e.Partition.Go(func(context.Context) { c.handle(e.Key, a.request) })
		if err != nil {
			a.request.Respond(Result{Err: err})
		}
	case sendResponse:
		a.request.Respond(a.result)
	}
}

// WriteMetrics writes the metrics of the coordinator, if this broker leads a partition of its topic.
func (c *Coordinator) WriteMetrics(w *metrics.Writer) {
	led := c.states.Partitions()
	if len(led) == 0 {
		return
	}
	var loading int64
	for _, p := range led {
		if p.Loading() {
			loading++
		}
	}
	w.Family("kafka_server_share_coordinator_metrics_num_partitions", metrics.GaugeKind,
		"Partitions of __share_group_state that this broker leads.")
	w.Int(int64(len(led))-loading, "state", "active")
	w.Int(loading, "state", "loading")
	w.Gauge("gracchus_share_state_memory_bytes", "Memory that the share coordinator uses for the states of share-partitions.",
		int64(c.states.Usage().Bytes))
}
