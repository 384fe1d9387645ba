package group

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Config is what a Coordinator needs.
type Config struct {
	Settings
	Loads int // how many partitions are loaded at a time
	// Partitions reads how many partitions __consumer_offsets has, 0 if it does not exist. It
	// may block. A number that it has returned is kept until the topic is deleted, because the
	// partition of a group must not change.
	Partitions func(ctx context.Context) (int32, error)
	Logger     *slog.Logger // nil discards
}

// Coordinator coordinates the groups whose partitions of __consumer_offsets this broker
// leads. Safe for concurrent use.
//
// Methods that must wait for a write take a callback for the response. The callback runs without any lock held. It runs either
// before the method returns, or later on another goroutine, such as the one that acknowledges the write. So it must not block.
type Coordinator struct {
	// Service is the same runtime as c.groups. It is embedded for the methods with which the broker starts, stops and notifies
	// the coordinator.
	coordinator.Service

	settings   Settings
	groups     *coordinator.Runtime[*group, action]
	rebalances rebalanceLog // logs rebalances, at a limited rate
	shares     *Shares      // handles share groups; nil until NewShares
	effects    sync.Pool    // pools *effects, so that a consumer's heartbeat allocates nothing
	// Consumers can subscribe with a regular expression. Only one job at a time matches such a pattern against the topics.
	matching    *budget.Slots // a semaphore with one slot, held by that job
	patternJobs atomic.Int32  // the number of jobs that hold the semaphore or wait for it
}

// The generic types of package coordinator, for groups.
type (
	groupEntry = coordinator.Entry[*group, action]
	effects    = coordinator.Effects[action]
)

// New returns a Coordinator that coordinates nothing yet. The caller must report every change of
// this broker's roles to RoleChanged, beginning with the first role. New sets unexported fields of cfg.Settings.Env.
func New(cfg Config, log coordinator.Log) (*Coordinator, error) {
	if cfg.Partitions == nil || log == nil {
		return nil, errors.New("group: the number of partitions and the log of __consumer_offsets are required")
	}
	if cfg.CommitTimeout <= 0 || cfg.RetentionCheckInterval <= 0 || cfg.LoadBufferBytes <= 0 || cfg.MaxSize <= 0 || cfg.MemoryBytes <= 0 {
		return nil, errors.New("group: commit timeout, check interval, load buffer, group size and memory must be positive")
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	c := &Coordinator{settings: cfg.Settings, rebalances: rebalanceLog{logger: cfg.Logger}, matching: budget.NewSlots(1)}
	// Complete Env with two limits: the memory of all groups, and the size of a batch. Env is nil if only classic groups are served.
	if env := cfg.Settings.Env; env != nil {
		env.memory = memorySize(cfg.MemoryBytes)
		env.maxBatchBytes = func(group string) (int, bool) {
			p, err := c.groups.Partition(group)
			if err != nil {
				return 0, false
			}
			return log.MaxBatchBytes(p.Number), true
		}
	}
	c.groups = coordinator.New(coordinator.Config[*group, action]{
		Topic:      protocol.ConsumerOffsetsTopic,
		Keys:       "groups",
		New:        func(id string) *group { return newGroup(id, &c.settings.Limits) },
		NewLoader:  func() coordinator.Loader[*group] { return newLoader(&c.settings.Limits) },
		Do:         func(e *groupEntry, a action) { a.run(c, e) },
		Index:      &coordinator.Index[*group]{Labels: (*group).labels, Revision: (*group).labelRevision},
		OnMetadata: c.announceTopicChange,
		// This number changes with the group's committed offsets. ChangedOffsets uses it to find the groups that have changed.
		ReportRevision: func(g *group) uint64 { return g.offsets.committed.revision },
		Transactions:   &coordinator.Transactions[*group, action]{Open: (*group).openTransactions, End: (*group).endTransaction},
		Scans: []coordinator.Scan[*group, action]{{
			Interval: cfg.RetentionCheckInterval,
			Step:     (*group).expireOffsets,
			Done: func(expired int) {
				if expired > 0 {
					cfg.Logger.Info("removed offsets whose retention is over", "offsets", expired)
				}
			},
		}},
		LogSuppressed:   c.rebalances.logSuppressed,
		PartitionCount:  cfg.Partitions,
		Log:             log,
		Acks:            cfg.RequiredAcks,
		AppendTimeout:   cfg.CommitTimeout,
		LoadBufferBytes: cfg.LoadBufferBytes,
		Loads:           cfg.Loads,
		Codec:           cfg.Codec,
		CompressLarge:   true,
		Max:             coordinator.Usage{Bytes: int(cfg.MemoryBytes)},
		MaxBytesSetting: "gracchus.group.memory.bytes",
		Logger:          cfg.Logger,
	})
	c.Service = c.groups
	return c, nil
}

// ConfirmLeader makes sure that this broker still coordinates the given groups. It is called before committed
// offsets are returned. A deposed coordinator may have outdated offsets, with which a consumer would process records twice. See
// [coordinator.Runtime.ConfirmLeader].
func (c *Coordinator) ConfirmLeader(ctx context.Context, groups ...string) (unconfirmed map[string]error) {
	return c.groups.ConfirmLeader(ctx, groups...)
}
