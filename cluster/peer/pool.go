package peer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// Pool sends requests to brokers, including this one. It keeps one link for each broker and purpose, whose goroutine writes the
// requests. Each connection has another goroutine that reads. Stop ends them all.
//
// Pool is safe for concurrent use. mu guards the maps and whether the pool is started; it is held only for map accesses.
type Pool struct {
	cfg  Config
	view *cluster.View

	mu     sync.Mutex
	links  map[linkKey]*link
	ctx    context.Context // of all links; nil until Start
	cancel context.CancelFunc
	wg     sync.WaitGroup

	dialErrors map[int32]error // the last failed dial to each broker, until TakeDialErrors collects it
}

// New validates the configuration. The view provides the address of a Target that has no Endpoint.
func New(cfg Config, view *cluster.View) (*Pool, error) {
	if cfg.DialSelf == nil || cfg.Dial == nil {
		return nil, errors.New("peer: DialSelf and Dial are required")
	}
	if view == nil {
		return nil, errors.New("peer: a view is required")
	}
	cfg.ClientID = cmp.Or(cfg.ClientID, strconv.Itoa(int(cfg.BrokerID)))
	cfg.RequestTimeout = cmp.Or(cfg.RequestTimeout, 30*time.Second)
	cfg.DialTimeout = cmp.Or(cfg.DialTimeout, 10*time.Second)
	cfg.MinBackoff = cmp.Or(cfg.MinBackoff, 50*time.Millisecond)
	cfg.MaxBackoff = cmp.Or(cfg.MaxBackoff, time.Second)
	cfg.MaxInFlight = cmp.Or(cfg.MaxInFlight, 5)
	cfg.MaxQueued = cmp.Or(cfg.MaxQueued, 1024)
	cfg.MaxResponse = cmp.Or(cfg.MaxResponse, 100<<20)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	return &Pool{cfg: cfg, view: view, links: map[linkKey]*link{}, dialErrors: map[int32]error{}}, nil
}

// Start makes the pool ready to send. The context limits only the start.
func (p *Pool) Start(context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx != nil {
		return errors.New("peer: started twice")
	}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return nil
}

// Stop fails all unfinished requests with ErrStopped, closes all connections, and returns
// when the pool's goroutines have ended.
func (p *Pool) Stop(ctx context.Context) error {
	p.mu.Lock()
	if p.ctx == nil { // not started: a cancelled context makes a later Start fail
		p.ctx, p.cancel = context.WithCancel(context.Background())
	}
	p.cancel()
	p.mu.Unlock()
	if err := async.WaitGroup(ctx, &p.wg); err != nil {
		return fmt.Errorf("stopping peer connections: %w", err)
	}
	return nil
}

// Connect opens a connection that belongs to the caller. It is for callers that send so
// much that they use their own buffers and reconnect by themselves.
func (p *Pool) Connect(ctx context.Context, broker int32) (net.Conn, error) {
	e, err := p.resolve(Target{Broker: broker})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, p.cfg.DialTimeout)
	defer cancel()
	nc, err := p.dial(ctx, broker, e)
	if err != nil {
		return nil, fmt.Errorf("connecting to broker %d: %w", broker, err)
	}
	return nc, nil
}

// resolve returns the target's address. It is empty for this broker.
func (p *Pool) resolve(to Target) (cluster.Endpoint, error) {
	if to.Broker == p.cfg.BrokerID {
		return cluster.Endpoint{}, nil
	}
	if to.Endpoint != (cluster.Endpoint{}) {
		return to.Endpoint, nil
	}
	b, ok := p.view.Snapshot().Broker(to.Broker)
	if !ok {
		return cluster.Endpoint{}, fmt.Errorf("broker %d: %w", to.Broker, ErrUnknownBroker)
	}
	e, ok := b.Endpoint(p.cfg.Listener)
	if !ok {
		return cluster.Endpoint{}, fmt.Errorf("broker %d has no listener %s: %w", to.Broker, p.cfg.Listener, ErrUnknownBroker)
	}
	return e, nil
}

// link returns the link for a key, and starts it if it is new. It also returns a channel that is closed when the pool stops.
func (p *Pool) link(key linkKey) (*link, <-chan struct{}, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx == nil || p.ctx.Err() != nil {
		return nil, nil, ErrStopped
	}
	l, ok := p.links[key]
	if !ok {
		l = &link{pool: p, key: key, queue: make(chan *call, p.cfg.MaxQueued), brokerGone: make(chan struct{}, 1)}
		p.links[key] = l
		ctx := p.ctx
		p.wg.Go(func() { l.run(ctx) })
	}
	return l, p.ctx.Done(), nil
}

func (p *Pool) dial(ctx context.Context, broker int32, e cluster.Endpoint) (net.Conn, error) {
	if broker == p.cfg.BrokerID {
		return p.cfg.DialSelf(ctx)
	}
	nc, err := p.cfg.Dial(ctx, e)
	if err != nil && ctx.Err() == nil {
		p.mu.Lock()
		p.dialErrors[broker] = err
		p.mu.Unlock()
	}
	return nc, err
}
