package zkserver

import (
	"sync"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// inbox passes connections to the loop: those with requests, and those that were closed.
type inbox struct {
	mu           sync.Mutex
	ready        []*conn
	disconnected []*conn
	wake         chan struct{}
}

func (in *inbox) putReady(c *conn) { in.put(&in.ready, c) }

func (in *inbox) putDisconnected(c *conn) { in.put(&in.disconnected, c) }

func (in *inbox) put(list *[]*conn, c *conn) {
	in.mu.Lock()
	*list = append(*list, c)
	in.mu.Unlock()
	async.Signal(in.wake)
}

func (in *inbox) take(ready, disconnected []*conn) ([]*conn, []*conn) {
	in.mu.Lock()
	defer in.mu.Unlock()
	ready = append(ready, in.ready...)
	disconnected = append(disconnected, in.disconnected...)
	clear(in.ready)
	clear(in.disconnected)
	in.ready = in.ready[:0]
	in.disconnected = in.disconnected[:0]
	return ready, disconnected
}
