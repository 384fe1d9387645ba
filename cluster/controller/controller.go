// Package controller implements the cluster's controller, as KafkaController does in Kafka. The brokers elect one controller by
// the ephemeral znode /controller. It reads the cluster's state from ZooKeeper, elects partition leaders, writes partition states,
// and sends LeaderAndIsr, UpdateMetadata and StopReplica requests to every broker, its own included. A cluster of one broker takes
// the same path. The znodes and requests are those of Kafka 3.9, so Kafka's brokers and tools work with this controller.
//
// One goroutine, the event loop, owns all of this state. ZooKeeper watches, broker responses and API handlers add events to the loop's
// inbox. Each broker has an outbox, which sends its pending updates without blocking the loop. In each step, the loop takes all events
// at once. A batchSizer divides long work, so that a step stays short. The loop encodes each change once, and the outboxes share it
// (docs/design/scale.md).
//
// Package election defines the words of elections, such as the ELR. Package failover defines links, and faulty, demoted and evicted
// brokers. These words are the controller's own:
//
//   - A term is this broker's time as the controller. The type term holds its state, and only the loop uses it. Its parts, such as
//     elector, mover and deleter, embed the type shared, whose field st is the controller's picture of the cluster. A claim identifies
//     the election that began the term.
//   - The writes of a term are fenced (package zkmeta). The exceptions are the write of /feature, and the deletion of an unreachable
//     broker's registration.
//   - A role is a partition's entry in LeaderAndIsr, and a stop is its entry in StopReplica. A leader confirms by responding that it
//     leads.
//   - A change has new states of some partitions of one topic, for UpdateMetadata. A whole state has the states of all partitions.
//   - A move is the reassignment of a partition, and its leavers are the replicas that it removes. A replica is abandoned if only
//     a cancelled or replaced move has wanted it.
//   - A partition is in use if it has a state in ZooKeeper and is not being deleted. It is restored if its state comes from a backup,
//     and it has had no leader since.
package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// Config configures a Controller. The defaults of zero values are in brackets.
type Config struct {
	BrokerID int32
	// Listener is the name of the listener to which the controller sends its requests:
	// control.plane.listener.name, or else inter.broker.listener.name.
	Listener string
	// InterBroker is inter.broker.listener.name. Followers fetch from leaders over it.
	InterBroker   string
	ResendBackoff time.Duration // wait before a failed request is sent again [100 ms]
	RetryBackoff  time.Duration // wait before the next election attempt after a failure [1 s]
	Settings      *config.Settings
	Logger        *slog.Logger
	Restore       RestoreGuard // holds back elections that could lose records after a restore from a backup; optional
	// Yields returns a reason why this broker would be a poor controller, or "". With a reason, it delays its candidacy. Optional.
	Yields func() string

	batchPartitions int // the most partitions in one UpdateMetadata request; only tests set it [maxBatchPartitions]
}

// Controller takes part in controller elections. While it is elected, it controls the
// cluster.
type Controller struct {
	cfg    Config
	zk     *zkmeta.Client
	sender peer.Sender
	inbox  *inbox
	loop   *loop
	cancel context.CancelFunc                // ends the loop and everything that the loop started
	ended  chan struct{}                     // closed when the loop has ended; nil until Start
	active atomic.Pointer[activeTerm]        // set by the loop when this broker is elected
	kraft  atomic.Pointer[zkmeta.KRaftError] // nil unless a KRaft controller has taken over
	counts counts                            // for the metrics
}

// activeTerm is the part of the loop's term that other goroutines may read. It is
// immutable.
type activeTerm struct {
	claim  zkmeta.Claim
	ctx    context.Context // ends when the term ends
	epochs map[int32]int64 // broker epochs by broker id
}

// New validates the configuration. From then on the caller must pass every session event to
// OnSession.
func New(cfg Config, zk *zkmeta.Client, sender peer.Sender) (*Controller, error) {
	if cfg.Listener == "" || cfg.InterBroker == "" || cfg.Settings == nil {
		return nil, errors.New("controller: Listener, InterBroker and Settings are required")
	}
	if zk == nil || sender == nil {
		return nil, errors.New("controller: a ZooKeeper client and a sender are required")
	}
	if cfg.ResendBackoff == 0 {
		cfg.ResendBackoff = 100 * time.Millisecond
	}
	if cfg.RetryBackoff == 0 {
		cfg.RetryBackoff = time.Second
	}
	if cfg.Yields == nil {
		cfg.Yields = func() string { return "" }
	}
	cfg.batchPartitions = cmp.Or(cfg.batchPartitions, maxBatchPartitions)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	root, cancel := context.WithCancel(context.Background())
	c := &Controller{cfg: cfg, zk: zk, sender: sender, inbox: newInbox(root), cancel: cancel}
	c.loop = newLoop(c)
	return c, nil
}

// OnSession handles an event of the ZooKeeper session, and does not block. If the session has expired or
// timed out, the term is over when OnSession returns, and the term's unfinished writes can no longer take effect.
func (c *Controller) OnSession(e session.Event) { c.inbox.onSession(e) }

// activeTerm returns the current term, or nil if this broker is not the controller. A term
// is over when its context has ended, even if the loop has not cleaned it up yet.
func (c *Controller) activeTerm() *activeTerm {
	if active := c.active.Load(); active != nil && active.ctx.Err() == nil {
		return active
	}
	return nil
}

// Start takes part in the election and returns when the cluster has a controller. If this broker is elected, Start returns after
// the term has begun. If ctx ends before the election is over, Start stops the Controller. After Start, ctx has no effect.
func (c *Controller) Start(ctx context.Context) error {
	if c.ended != nil {
		return errors.New("controller: started twice")
	}
	id := c.zk.Session().SessionID()
	if id == 0 {
		return errors.New("controller: there is no ZooKeeper session")
	}
	c.inbox.beginSession(id)
	c.ended = make(chan struct{})
	go func() {
		defer close(c.ended)
		c.loop.run(c.inbox.root)
	}()
	if err := async.Wait(ctx, c.loop.decided); err != nil { // decided is closed when the first election is over
		stopErr := c.Stop(context.WithoutCancel(ctx))
		return errors.Join(fmt.Errorf("waiting for the controller election: %w", err), stopErr)
	}
	return c.CheckNoKRaft()
}

// CheckNoKRaft returns a *zkmeta.KRaftError while a KRaft controller has taken over the cluster.
func (c *Controller) CheckNoKRaft() error {
	if err := c.kraft.Load(); err != nil {
		return err
	}
	return nil
}

// Stop resigns, so that another broker can be elected at once, and returns when every
// goroutine has ended. If ZooKeeper does not respond before ctx ends, the /controller znode
// stays until the session ends.
func (c *Controller) Stop(ctx context.Context) error {
	term := c.active.Swap(nil)
	c.cancel()
	if c.ended == nil {
		return nil
	}
	if err := async.Wait(ctx, c.ended); err != nil {
		return fmt.Errorf("stopping the controller: %w", err)
	}
	if term != nil {
		return c.resign(ctx, term.claim)
	}
	return nil
}

const resignTimeout = 2 * time.Second

// resign deletes the /controller znode, so that another broker can be elected before this
// broker's session ends. ZooKeeper deletes the znode at the end of the session anyway.
// Therefore a timeout is not an error.
func (c *Controller) resign(ctx context.Context, claim zkmeta.Claim) error {
	bounded, cancel := context.WithTimeout(ctx, resignTimeout)
	defer cancel()
	err := c.zk.Fenced(claim).Resign(bounded)
	switch {
	case err == nil, errors.Is(err, zkmeta.ErrNotController), errors.Is(err, session.ErrExpired):
		return nil // in all three cases, this broker is no longer the controller
	case bounded.Err() != nil && ctx.Err() == nil:
		c.cfg.Logger.Debug("could not delete the /controller znode in time; ZooKeeper deletes it when the session ends", "err", err)
		return nil
	}
	return err
}

// Active reports whether this broker is the controller now, and its controller epoch.
func (c *Controller) Active() (epoch int32, active bool) {
	if term := c.activeTerm(); term != nil {
		return term.claim.Epoch, true
	}
	return 0, false
}

// AllocateProducerIDs allocates the next block of producer ids for a broker. It returns the
// first id and the number of ids. Errors wrap kerr.NotController,
// kerr.BrokerIDNotRegistered or kerr.StaleBrokerEpoch. The request does not go through the
// loop, because ZooKeeper's compare-and-set already orders concurrent allocations.
func (c *Controller) AllocateProducerIDs(ctx context.Context, brokerID int32, brokerEpoch int64) (first int64, length int32, err error) {
	active := c.activeTerm()
	if active == nil {
		return 0, 0, fmt.Errorf("allocating producer ids for broker %d: %w", brokerID, kerr.NotController)
	}
	epoch, known := active.epochs[brokerID]
	if !known {
		return 0, 0, fmt.Errorf("allocating producer ids for broker %d: %w", brokerID, kerr.BrokerIDNotRegistered)
	}
	if epoch != brokerEpoch {
		return 0, 0, fmt.Errorf("allocating producer ids for broker %d: the request has broker epoch %d, the registration has %d: %w",
			brokerID, brokerEpoch, epoch, kerr.StaleBrokerEpoch)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(active.ctx, cancel) // the end of the term cancels the allocation
	defer stop()
	block, err := c.zk.InSession(active.claim.Session).Cluster.NextProducerIDBlock(ctx, brokerID)
	if err != nil {
		termHasEnded := active.ctx.Err() != nil || errors.Is(err, session.ErrExpired)
		if termHasEnded {
			return 0, 0, fmt.Errorf("allocating producer ids for broker %d: %w", brokerID, kerr.NotController)
		}
		return 0, 0, err
	}
	return block.First, int32(block.Last - block.First + 1), nil
}
