package coordinator

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// Partition is one partition of a coordinator's internal topic while this broker leads it.
//
// A Partition is first loaded, then serves requests, and resigns when the leadership ends. Each leadership has its own Partition,
// so a late load or acknowledgement from one leadership cannot affect the next.
type Partition[M StateMachine[A], A any] struct {
	Number int32
	Epoch  int32 // the leader epoch in which the leadership began

	runtime      *Runtime[M, A]
	appender     *appender        // appends the state machines' writes to the log, in order
	transactions openTransactions // which keys have records in each producer's open transaction
	index        labelIndex[*Entry[M, A]]
	ctx          context.Context // ends with the leadership
	cancel       context.CancelFunc
	served       chan struct{} // closed when the phase becomes serving
	hasGap       atomic.Bool

	mu        sync.RWMutex
	phase     phase
	entries   map[string]*Entry[M, A]
	afterLoad []func() // the functions that wait for the end of the load; see afterLoaded
}

type phase int8

const (
	loading phase = iota
	serving
	resigned
)

func (r *Runtime[M, A]) newPartition(number, epoch int32) *Partition[M, A] {
	p := &Partition[M, A]{Number: number, Epoch: epoch, runtime: r, served: make(chan struct{})}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.appender = &appender{appenderConfig: appenderConfig{
		log:       r.cfg.Log,
		topic:     r.cfg.Topic,
		partition: number,
		epoch:     epoch,
		timeout:   r.cfg.AppendTimeout,
		builder:   NewBatchBuilder(r.cfg.Codec, r.cfg.CompressLarge),
		acks:      r.cfg.Acks,
		logger:    r.logger,
		failures:  &r.appendFailures,
		spawn:     r.background.Go,
	}}
	return p
}

// Loading reports whether the partition is still being loaded.
func (p *Partition[M, A]) Loading() bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.phase == loading
}

// HasGap reports whether the load has found a gap in the log.
func (p *Partition[M, A]) HasGap() bool { return p.hasGap.Load() }

// Reread gives the records that are in the log now to a loader. It counts against the limit of concurrent loads, and may have to wait.
// Its errors are those of the log.
func (p *Partition[M, A]) Reread(ctx context.Context, loader Loader[M]) error {
	if err := p.runtime.loadSlots.Acquire(ctx); err != nil {
		return err
	}
	defer p.runtime.loadSlots.Release()
	replay := Replay[M]{Loader: loader}
	_, err := readAll(ctx, p.runtime.cfg.Log, p.Number, p.runtime.cfg.LoadBufferBytes, replay.Add)
	return err
}

// ConfirmLeader is Log.ConfirmLeader for this leadership.
func (p *Partition[M, A]) ConfirmLeader(ctx context.Context) error {
	return p.runtime.cfg.Log.ConfirmLeader(ctx, p.Number, p.Epoch)
}

// afterLoaded calls f after the partition is loaded and before it serves requests. If it serves
// them already, f is called at once. f is not called if the leadership ends first.
func (p *Partition[M, A]) afterLoaded(f func()) {
	p.mu.Lock()
	phase := p.phase
	if phase == loading {
		p.afterLoad = append(p.afterLoad, f)
	}
	p.mu.Unlock()
	if phase == serving {
		f()
	}
}

// AwaitReplicas waits until all in-sync replicas have the records that are in the log now. The error is kerr.RequestTimedOut after
// Config.AppendTimeout, kerr.NotCoordinator if the leadership ends first, or one of Log.NotifyCommitted.
func (p *Partition[M, A]) AwaitReplicas() error {
	ctx, cancel := context.WithTimeout(p.ctx, p.runtime.cfg.AppendTimeout)
	defer cancel()
	err := p.awaitCommitted(ctx)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return kerr.RequestTimedOut
	case errors.Is(err, context.Canceled):
		return kerr.NotCoordinator
	}
	return err
}

func (p *Partition[M, A]) awaitCommitted(ctx context.Context) error {
	done := make(chan error, 1)
	p.runtime.cfg.Log.NotifyCommitted(p.Number, p.Epoch, func(err error) { done <- err })
	return async.Result(ctx, done)
}

// Go calls f in a goroutine that Runtime.Stop waits for. The context ends with the leadership. If the leadership
// has ended already, the error is kerr.NotCoordinator and f is not called.
func (p *Partition[M, A]) Go(f func(context.Context)) error {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.phase == resigned {
		return kerr.NotCoordinator
	}
	p.runtime.background.Go(func() { f(p.ctx) })
	return nil
}

// Resigned reports whether the leadership has ended.
func (p *Partition[M, A]) Resigned() bool { return p.ctx.Err() != nil }

// serve begins to serve requests with the loaded state machines. It returns false if the leadership
// ends first.
func (p *Partition[M, A]) serve(machines map[string]M) bool {
	entries := make(map[string]*Entry[M, A], len(machines))
	for key, m := range machines {
		entries[key] = &Entry[M, A]{Key: key, Partition: p, machine: m}
	}
	p.mu.Lock()
	if p.phase == resigned {
		p.mu.Unlock()
		return false
	}
	p.entries = entries
	p.mu.Unlock()
	for _, e := range p.Entries() {
		e.loaded()
	}
	// Run the functions that afterLoaded has queued. More may arrive meanwhile, so serving begins only when none is left.
	for {
		p.mu.Lock()
		waiting := p.afterLoad
		p.afterLoad = nil
		if p.phase == loading && len(waiting) == 0 {
			p.phase = serving
			close(p.served)
		}
		phase := p.phase
		p.mu.Unlock()
		switch phase {
		case serving:
			return true
		case resigned:
			return false
		}
		for _, f := range waiting {
			f()
		}
	}
}

// resign ends the leadership: all waiting requests get kerr.NotCoordinator. It
// returns how many keys there were.
func (p *Partition[M, A]) resign() int {
	p.cancel()
	p.mu.Lock()
	entries := p.entries
	p.phase = resigned
	p.entries = nil
	p.afterLoad = nil
	p.mu.Unlock()
	p.appender.close()
	for _, e := range entries {
		e.resign()
	}
	if p.runtime.cfg.Resigned != nil {
		p.runtime.cfg.Resigned(p)
	}
	return len(entries)
}
