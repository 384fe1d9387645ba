package session

import (
	"bufio"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// conn is one connection with an established session. It has a writer and a reader
// goroutine.
//
// ZooKeeper responds in order, so a response belongs to the first call in pending. A response out
// of order ends the connection. mu guards the fields below it; it is never held during a
// read, a write or a callback.
type conn struct {
	client     *Client
	session    ID
	net        net.Conn
	in         *bufio.Reader
	timeout    time.Duration // session timeout that the server granted
	wake       chan struct{} // tells the writer that out has frames
	dead       chan struct{} // closed by fail
	goroutines sync.WaitGroup
	responded  bool     // the server has sent at least one frame; owned by the reader
	largeNodes []string // the nodes that warnIfLarge has warned of; owned by the reader

	mu         sync.Mutex
	out        []byte  // frames to write
	pending    []*call // sent or in out, in the order of sending
	xid        int32
	pingSentAt time.Time // when the oldest outstanding ping was sent
	err        error     // why the connection is dead
}

func (cn *conn) start() {
	cn.goroutines.Go(cn.write)
	cn.goroutines.Go(cn.read)
}

// send queues a group of calls. It returns false if the connection is dead; then it has done nothing.
func (cn *conn) send(g *group) bool {
	cn.mu.Lock()
	if cn.err != nil {
		cn.mu.Unlock()
		return false
	}
	now := time.Now()
	for _, call := range g.calls {
		cn.xid++
		if cn.xid <= 0 { // negative xids have special meanings
			cn.xid = 1
		}
		call.xid = cn.xid
		call.sentAt = now
		cn.out = zkproto.AppendRequest(cn.out, zkproto.RequestHeader{XID: call.xid, Op: call.op.kind}, call.body)
	}
	cn.pending = append(cn.pending, g.calls...)
	cn.mu.Unlock()
	async.Signal(cn.wake)
	return true
}

// fail ends the connection. Only the first call has an effect.
func (cn *conn) fail(err error) {
	cn.mu.Lock()
	if cn.err != nil {
		cn.mu.Unlock()
		return
	}
	cn.err = err
	cn.out = nil
	cn.mu.Unlock()
	close(cn.dead)
	cn.net.Close()
}

// write sends the queued requests. After a third of the session timeout without a request
// it sends a ping, so that the session stays alive and a dead server is noticed.
func (cn *conn) write() {
	interval := cn.timeout / 3
	ping := time.NewTimer(interval)
	defer ping.Stop()
	var buf []byte
	for {
		select {
		case <-cn.wake:
		case <-ping.C:
			cn.mu.Lock()
			if cn.pingSentAt.IsZero() {
				cn.pingSentAt = time.Now()
			}
			cn.out = zkproto.AppendRequest(cn.out, zkproto.RequestHeader{XID: zkproto.XIDPing, Op: zkproto.OpPing}, nil)
			cn.mu.Unlock()
		case <-cn.dead:
			return
		}
		cn.mu.Lock()
		buf, cn.out = cn.out, buf[:0] // swap the two buffers, so that send can append while this one is written
		cn.mu.Unlock()
		if len(buf) == 0 {
			continue
		}
		cn.net.SetWriteDeadline(time.Now().Add(cn.ioTimeout()))
		if _, err := cn.net.Write(buf); err != nil {
			cn.fail(fmt.Errorf("write: %w", err))
			return
		}
		if cap(buf) > 1<<20 { // do not keep a large buffer for reuse
			buf = nil
		}
		ping.Reset(interval)
	}
}

// ioTimeout is how long to wait for a server that does not respond: two thirds of the
// session timeout. Pings are sent after one third. The last third remains for finding
// another server.
func (cn *conn) ioTimeout() time.Duration { return cn.timeout * 2 / 3 }
