package simulator

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta/zkserver"
)

// HostZooKeeper is a ZooKeeper outside of the broker, on the host's network. It can stop and start
// again with its data.
type HostZooKeeper struct {
	Host    *Host
	t       testing.TB
	server  *zkserver.Server
	serving sync.WaitGroup
}

// NewHostZooKeeper returns a ZooKeeper that keeps its data in the host's store. It does not start it.
func NewHostZooKeeper(t testing.TB, h *Host) *HostZooKeeper { return &HostZooKeeper{Host: h, t: t} }

// Start starts the server at ZooKeeperAddress.
func (z *HostZooKeeper) Start() {
	z.t.Helper()
	server := startZooKeeperServer(z.t, zkserver.Config{MinSessionTimeout: time.Second}, z.Host.Store)
	z.server = server
	l := z.Host.Listen(ZooKeeperAddress)
	z.serving.Go(func() { server.Serve(l) })
}

// Stop stops the server.
func (z *HostZooKeeper) Stop() {
	z.t.Helper()
	if err := z.server.Stop(context.Background()); err != nil {
		z.t.Fatal(err)
	}
	z.serving.Wait()
}
