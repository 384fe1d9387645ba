// Package producerid allocates producer ids from blocks that the controller assigns to this
// broker (KIP-730).
package producerid

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// Sender is the part of peer.Pool that this package uses.
type Sender interface {
	SendToController(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error)
}

// Config is the configuration of an Allocator. A duration of zero means the default, which is in brackets.
type Config struct {
	BrokerID    int32
	BrokerEpoch func() int64  // of the current registration
	Backoff     time.Duration // between attempts to get a block [50 ms]
	MaxWait     time.Duration // how long Next waits for a block [1 s]
	Logger      *slog.Logger
	// OldIDs is optional. A mirror brings batches with another cluster's producer ids. To avoid collisions with those ids, this cluster
	// first jumps to high ids (see MoveAway). OldIDs returns the end of the range that was used before the jump, or 0. Blocks that
	// begin below that end are dropped.
	OldIDs func() int64
}

// block is a range of ids. Those from next on are unused.
type block struct{ first, next, end int64 } // end is exclusive

func (b block) isUsedUp() bool { return b.next == b.end }

// prefetchAt returns the id at which the next block is requested: after nine tenths of this
// one.
func (b block) prefetchAt() int64 { return b.first + (b.end-b.first)*9/10 }

// Allocator allocates producer ids. No other broker, and no earlier run of this broker, has allocated the same ids. The
// unused ids of a block are lost when the process ends.
//
// The method Next takes ids from the current block. A background goroutine requests blocks
// from the controller: at the first call of Next, and when nine tenths of a block are used. There
// is at most one request at a time, and one block in reserve.
type Allocator struct {
	cfg     Config
	sender  Sender
	view    *cluster.View
	wanted  chan struct{}
	running async.Group

	mu      sync.Mutex
	current block
	reserve block
	arrived chan struct{} // closed and replaced when reserve is filled
}

// New validates the configuration. The allocator looks up the controller in the view for
// each request.
func New(cfg Config, sender Sender, view *cluster.View) (*Allocator, error) {
	if cfg.BrokerEpoch == nil || sender == nil || view == nil {
		return nil, errors.New("producerid: BrokerEpoch, a sender and a view are required")
	}
	cfg.Backoff = cmp.Or(cfg.Backoff, 50*time.Millisecond)
	cfg.MaxWait = cmp.Or(cfg.MaxWait, time.Second)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	return &Allocator{
		cfg: cfg, sender: sender, view: view,
		wanted:  make(chan struct{}, 1),
		arrived: make(chan struct{}),
	}, nil
}

// Start starts the allocator. As in Kafka, it requests no block before the first Next. So a
// broker without producers writes nothing to ZooKeeper.
func (a *Allocator) Start(context.Context) error {
	if a.running.Started() {
		return errors.New("producerid: started twice")
	}
	a.running.Go(a.run)
	return nil
}

// Stop ends the background work. After that, Next fails when the current block is used up.
func (a *Allocator) Stop(ctx context.Context) error {
	if err := a.running.StopWithin(ctx); err != nil {
		return fmt.Errorf("stopping the producer id allocator: %w", err)
	}
	return nil
}

// Next returns an unused producer id. If there is no block, it waits for one. If MaxWait passes or ctx ends first, the error
// wraps kerr.CoordinatorLoadInProgress, which clients retry.
func (a *Allocator) Next(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, a.cfg.MaxWait)
	defer cancel()
	for {
		got := a.take()
		if got.needsBlock {
			async.Signal(a.wanted)
		}
		if got.hasID {
			return got.id, nil
		}
		if async.Wait(ctx, got.blockArrived) != nil {
			return 0, fmt.Errorf("no block of producer ids yet: %w", kerr.CoordinatorLoadInProgress)
		}
	}
}

type takeResult struct {
	id           int64
	hasID        bool
	needsBlock   bool            // the ids are used up, or soon will be, so the caller must request another block
	blockArrived <-chan struct{} // only without an id: closed when the next block has come
}

func (a *Allocator) take() takeResult {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, b := range []*block{&a.current, &a.reserve} {
		if a.cfg.OldIDs != nil && b.first < a.cfg.OldIDs() {
			b.next = b.end // drops the block
		}
	}
	if a.current.isUsedUp() && a.reserve.next < a.reserve.end {
		a.current = a.reserve
		a.reserve = block{}
	}
	b := &a.current
	if b.isUsedUp() {
		return takeResult{needsBlock: true, blockArrived: a.arrived}
	}
	id := b.next
	b.next++
	return takeResult{id: id, hasID: true, needsBlock: id == b.prefetchAt()}
}

func (a *Allocator) run(ctx context.Context) {
	for async.Wait(ctx, a.wanted) == nil {
		if a.hasReserve() {
			continue // two callers have requested the same block
		}
		for {
			b, err := a.fetch(ctx)
			if err == nil {
				a.fill(b)
				break
			}
			if ctx.Err() != nil {
				return
			}
			a.cfg.Logger.Debug("no block of producer ids from the controller, trying again", "err", err)
			if async.Sleep(ctx, a.cfg.Backoff) != nil {
				return
			}
		}
	}
}

func (a *Allocator) hasReserve() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.reserve.next < a.reserve.end
}

func (a *Allocator) fill(b block) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reserve = b
	close(a.arrived)
	a.arrived = make(chan struct{})
}

func (a *Allocator) fetch(ctx context.Context) (block, error) {
	controller := a.view.Snapshot().ControllerID()
	if controller < 0 {
		return block{}, errors.New("no controller is known")
	}
	req := kmsg.NewPtrAllocateProducerIDsRequest()
	req.BrokerID = a.cfg.BrokerID
	req.BrokerEpoch = a.cfg.BrokerEpoch()
	response, err := a.sender.SendToController(ctx, controller, req)
	if err != nil {
		return block{}, fmt.Errorf("asking controller %d for producer ids: %w", controller, err)
	}
	resp := response.(*kmsg.AllocateProducerIDsResponse)
	if resp.ErrorCode != 0 {
		return block{}, fmt.Errorf("controller %d did not allocate producer ids: %w", controller, kerr.ErrorForCode(resp.ErrorCode))
	}
	first, length := resp.ProducerIDStart, int64(resp.ProducerIDLen)
	a.mu.Lock()
	used := max(a.current.end, a.reserve.end) // blocks ascend, so a new one must not begin below this
	a.mu.Unlock()
	if first < used || length <= 0 || first > math.MaxInt64-length {
		// Reject the block: an id that was allocated before must never be used again.
		return block{}, fmt.Errorf("controller %d returned an invalid block of producer ids: first %d, length %d; "+
			"ids below %d are already used", controller, first, length, used)
	}
	return block{first: first, next: first, end: first + length}, nil
}
