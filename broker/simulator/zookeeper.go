package simulator

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/internal/testkit/simnet"
	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// ZooKeeper is the ZooKeeper of a cluster. Everything that it has acknowledged is durable.
type ZooKeeper struct {
	cluster *Cluster
	store   *zkserver.MemStore
	process *simnet.Process // nil while it is stopped
	server  *zkserver.Server
	serving sync.WaitGroup
	fronts  [FrontCount]*simnet.Process // nil for those that do not run
}

// Start starts the server, unless it runs.
func (z *ZooKeeper) Start() {
	if z.process != nil {
		return
	}
	z.process = z.cluster.Net.Process(ZooKeeperHost)
	cfg := zkserver.Config{MinSessionTimeout: time.Second, MaxConnections: 1000, Logger: z.cluster.logger.With("on", ZooKeeperHost)}
	z.server = startZooKeeperServer(z.cluster.T, cfg, z.store)
	z.serve(z.process, ZooKeeperAddress)
	for i, front := range z.fronts {
		if front != nil {
			z.serve(front, frontAddress(i))
		}
	}
}

func startZooKeeperServer(t testing.TB, cfg zkserver.Config, store zkserver.Store) *zkserver.Server {
	t.Helper()
	server, err := zkserver.New(cfg, store)
	if err != nil {
		t.Fatal(err)
	}
	if err := server.Start(context.Background()); err != nil {
		t.Fatal(err)
	}
	return server
}

// serve lets the server accept connections at an address of a process.
func (z *ZooKeeper) serve(process *simnet.Process, address string) {
	listener, err := process.Listen(address)
	if err != nil {
		z.cluster.T.Fatal(err)
	}
	server := z.server
	z.serving.Go(func() { server.Serve(listener) })
}

// Stop kills the server, unless it is stopped.
func (z *ZooKeeper) Stop() { z.end((*simnet.Process).Kill) }

// PowerOff is like Stop, but the server's clients get no error.
func (z *ZooKeeper) PowerOff() { z.end((*simnet.Process).PowerOff) }

func (z *ZooKeeper) end(how func(*simnet.Process)) {
	if z.process == nil {
		return
	}
	how(z.process)
	z.process = nil
	if err := z.server.Stop(context.Background()); err != nil {
		z.cluster.T.Error(err)
	}
	z.serving.Wait()
}
