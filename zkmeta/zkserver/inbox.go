package zkserver

import (
	"sync"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// inbox passes connections to the server's loop, which serves all requests: those with requests, and those that were closed.
type inbox struct {
	mu           sync.Mutex
	ready        []*conn
	disconnected []*conn
	wake         chan struct{} // holds at most one signal
}

func (in *inbox) putReady(c *conn) { in.put(&in.ready, c) }

func (in *inbox) putDisconnected(c *conn) { in.put(&in.disconnected, c) }

func (in *inbox) put(list *[]*conn, c *conn) {
	in.mu.Lock()
	*list = append(*list, c)
	in.mu.Unlock()
	async.Signal(in.wake)
}

// take moves the connections from the inbox to the two slices.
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
