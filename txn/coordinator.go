package txn

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

// Config is what a Coordinator needs.
type Config struct {
	Settings
	Loads int // how many partitions are loaded at a time
	// PartitionsOf reads from ZooKeeper how many partitions a topic has, 0 if it does not
	// exist. It is asked about __transaction_state, and about topics that this broker does not
	// know, to find out whether they still need markers. It may block.
	PartitionsOf func(ctx context.Context, topic string) (int32, error)
	// NextProducerID returns a producer id that was never used. It may block. Its error is
	// given to the client.
	NextProducerID func(ctx context.Context) (int64, error)
	// Connections is the number of connections to each broker for commit and abort markers. As many again are used to verify
	// that a partition is part of a transaction. The default is 1.
	Connections int
	// RecordLosses stores reports about transactions that may have lost a part. It may block. nil discards them.
	RecordLosses func(context.Context, []replicastatus.Loss) error
	Logger       *slog.Logger // nil discards
}

// Coordinator coordinates the transactional ids whose partitions of __transaction_state this
// broker leads. Safe for concurrent use.
//
// Each request gets one response, at the latest when the leadership ends. A response is passed to a callback, with no lock held.
// That happens before the method returns, or in the goroutine that acknowledges a write. The callback must therefore not block.
type Coordinator struct {
	coordinator.Service // the same object as the field ids; through it the broker starts, stops and notifies the coordinator

	settings       Settings
	connections    int
	nextProducerID func(ctx context.Context) (int64, error)
	recordLosses   func(context.Context, []replicastatus.Loss) error
	ids            *coordinator.Runtime[*transaction, action] // has the state machines of the transactional ids
	markers        *markerSender                              // sends commit and abort markers to the leaders of partitions
	adds           *addSender                                 // asks the coordinators on other brokers to add partitions to transactions
	timeouts       timeoutLog                                 // logs the transactions that have timed out
	timedOut       atomic.Uint64                              // the number of transactions that have timed out
}

// The generic types of package coordinator, for transactional ids.
type (
	txnEntry  = coordinator.Entry[*transaction, action]
	partition = coordinator.Partition[*transaction, action]
	effects   = coordinator.Effects[action]
	scan      = coordinator.Scan[*transaction, action]
)

// New returns a Coordinator that coordinates nothing yet. The caller must report every change of
// this broker's roles (leader or follower) to RoleChanged, beginning with the first. view tells it to which leaders to send
// markers.
func New(cfg Config, log coordinator.Log, view *cluster.View, sender peer.Sender) (*Coordinator, error) {
	if cfg.PartitionsOf == nil || cfg.NextProducerID == nil || log == nil || view == nil || sender == nil {
		return nil, errors.New("txn: numbers of partitions, producer ids, the log of __transaction_state, " +
			"the view and the sender are required")
	}
	validTimeouts := cfg.MaxTimeout > 0 && cfg.Expiration > 0 && cfg.RequestTimeout > 0
	validIntervals := cfg.AbortInterval > 0 && cfg.ExpirationInterval > 0
	validSizes := cfg.LoadBufferBytes > 0 && cfg.MemoryBytes > 0
	if !validTimeouts || !validIntervals || !validSizes {
		return nil, errors.New("txn: timeouts, intervals, load buffer and memory must be positive")
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	c := &Coordinator{settings: cfg.Settings, nextProducerID: cfg.NextProducerID, markers: newMarkerSender(cfg, view, sender)}
	c.connections = max(cfg.Connections, 1)
	c.recordLosses = cfg.RecordLosses
	c.adds = newAddSender(sender, cfg.RequestTimeout)
	c.timeouts.logger = cfg.Logger
	c.ids = coordinator.New(coordinator.Config[*transaction, action]{
		Topic:           protocol.TransactionStateTopic,
		Keys:            "transactional ids",
		New:             func(id string) *transaction { return newTransaction(id, &c.settings.Limits) },
		NewLoader:       func() coordinator.Loader[*transaction] { return newLoader(&c.settings.Limits) },
		Do:              c.do,
		BeforeServing:   c.reportOutdated,
		Resigned:        c.markers.drop,
		Index:           &coordinator.Index[*transaction]{Labels: (*transaction).labels, Revision: (*transaction).labelRevision},
		Scans:           c.scans(cfg.Logger),
		LogSuppressed:   c.logSuppressed,
		PartitionCount:  func(ctx context.Context) (int32, error) { return cfg.PartitionsOf(ctx, protocol.TransactionStateTopic) },
		Log:             log,
		Acks:            -1, // all in-sync replicas
		AppendTimeout:   cfg.RequestTimeout,
		LoadBufferBytes: cfg.LoadBufferBytes,
		Loads:           cfg.Loads,
		Max:             coordinator.Usage{Bytes: int(cfg.MemoryBytes), Requests: maxRequestsInTotal},
		MaxBytesSetting: "gracchus.transaction.memory.bytes",
		Logger:          cfg.Logger,
	})
	c.Service = c.ids
	return c, nil
}

// scans returns the periodic steps: abort transactions that exceed their timeouts, and remove
// transactional ids that have expired.
func (c *Coordinator) scans(logger *slog.Logger) []scan {
	return []scan{{
		Interval: c.settings.AbortInterval,
		Label:    ongoingLabel, // the scan visits only the ids whose transaction can time out
		Step:     (*transaction).abortIfTimedOut,
		Done:     func(aborted int) { c.timedOut.Add(uint64(aborted)) },
	}, {
		Interval: c.settings.ExpirationInterval,
		Step:     (*transaction).expire,
		Done: func(expired int) {
			if expired > 0 {
				logger.Info("removing transactional ids that have expired", "ids", expired)
			}
		},
	}}
}

func (c *Coordinator) logSuppressed() {
	c.timeouts.logSuppressed()
	c.markers.logSuppressed()
}

// Stop responds to all waiting requests with kerr.NotCoordinator, and to later ones with
// kerr.CoordinatorNotAvailable. Markers that were sent may still arrive.
func (c *Coordinator) Stop() {
	c.adds.tasks.Stop()
	c.markers.tasks.Stop()
	c.ids.Stop()
}
