package simulator

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/broker"
	"github.com/gracchus-mq/gracchus/internal/testkit/simnet"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// process is one process of a broker. Go cannot kill goroutines, so those of a killed process go on until its broker has
// stopped. They reach neither the network nor the node's disk.
type process struct {
	cluster *Cluster
	node    *Node
	boot    int // Node.Boots at the start
	fs      vfs.FS
	net     *simnet.Process
	store   *embeddedStore
	broker  atomic.Pointer[Broker] // nil unless the broker has started and runs

	cancel     context.CancelFunc // stops the broker
	terminated bool
	ended      chan struct{} // closed when the broker has stopped
}

func startProcess(n *Node) *process {
	ctx, cancel := context.WithCancel(context.Background())
	p := &process{
		cluster: n.cluster,
		node:    n,
		boot:    n.Boots,
		net:     n.cluster.Net.Process(n.Name()),
		store:   &embeddedStore{MemStore: n.cluster.ZooKeeper.store},
		cancel:  cancel,
		ended:   make(chan struct{}),
	}
	p.fs = p.mount(n.Disk)
	p.cluster.Go(func() {
		defer close(p.ended)
		p.run(ctx)
	})
	return p
}

// mount returns the disk as the broker uses it.
func (p *process) mount(disk *vfstest.Mem) vfs.FS {
	fs := failpointDisk{FS: disk, process: p}
	before := p.node.BeforeCall
	if before == nil {
		return fs
	}
	watched := vfstest.NewFaults(fs)
	watched.Inject(func(call vfstest.Call) error {
		before(disk, call)
		return nil
	})
	return watched
}

// run runs a broker until ctx ends. Like a supervisor, it tries again if the broker cannot start.
func (p *process) run(ctx context.Context) {
	for {
		b := NewBroker(p.cluster.T, p.env(), p.node.allProperties())
		p.watchRoles(b)
		err := b.Start(ctx)
		if err == nil {
			p.serve(ctx, b)
			return
		}
		p.cluster.logger.Warn("a broker could not start", "on", p.node.ID, "err", err)
		if ctx.Err() != nil {
			return
		}
		time.Sleep(500 * time.Millisecond)
	}
}

// serve stops a running broker when ctx ends, or when the broker fails.
func (p *process) serve(ctx context.Context, b *Broker) {
	p.broker.Store(b)
	select {
	case <-ctx.Done():
	case err := <-b.Failed():
		p.cluster.Violation("broker %d gave up: %v", p.node.ID, err)
	}
	p.broker.Store(nil)
	err := b.Stop(context.Background())
	if err != nil && !p.net.Dead() {
		p.cluster.Violation("broker %d did not stop cleanly: %v", p.node.ID, err)
	}
}

// watchRoles records the roles of the broker. It begins before the controller can send any.
func (p *process) watchRoles(b *Broker) {
	b.afterPhase(p.cluster.T, "replicas", func() {
		p.cluster.roles.restarted(p.node.ID)
		b.Parts().Replicas.Subscribe(func(e replica.RoleEvent) {
			if p.net.Dead() {
				return
			}
			if partition, err := b.Parts().Replicas.Partition(e.Partition); err == nil && e.Role == replica.Leader {
				p.cluster.roles.sawTopicID(e.Partition, partition.TopicID())
			}
			p.cluster.roles.changed(p.node.ID, e)
		})
	})
	if groups := p.cluster.groups; groups != nil {
		b.afterPhase(p.cluster.T, "coordination", func() { groups.watchCoordinator(p, b.Parts()) })
	}
}

func (p *process) env() broker.Env {
	return broker.Env{
		FS:       p.fs,
		Listen:   func(_ context.Context, address string) (net.Listener, error) { return p.net.Listen(address) },
		Dial:     p.dial,
		FileID:   func(path string) (string, error) { return fmt.Sprint(p.boot, path), nil },
		Hostname: func(context.Context) string { return p.node.Name() },
		OpenZooKeeperStore: func(string) (zkserver.Store, error) {
			if p.cluster.embedded {
				return p.store, nil
			}
			return nil, errors.New("ZooKeeper is elsewhere")
		},
		Logger: p.cluster.logger.With("on", p.node.ID),
	}
}

func (p *process) dial(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if p.node.Route != nil && !p.net.Dead() {
		address = p.node.Route(address)
	}
	return p.net.Dial(ctx, address)
}
