package session

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// This file has the goroutine that reads from a connection to ZooKeeper. cn.pending has the calls that wait for a response. The
// reader does not deliver results or watch events itself. It puts them into the client's dispatcher.

func (cn *conn) read() {
	defer cn.failPending()
	for {
		cn.net.SetReadDeadline(time.Now().Add(cn.ioTimeout()))
		h, body, err := cn.readFrame()
		if err == nil {
			err = cn.handle(h, body)
		}
		if err != nil {
			cn.fail(err)
			return
		}
		cn.responded = true
	}
}

// failPending ends the calls that will get no response, with errConnection, so that they are sent again. It runs when the reader
// exits, so responses that arrived before the connection failed still count.
func (cn *conn) failPending() {
	cn.mu.Lock()
	pending := cn.pending
	cn.pending = nil
	cn.mu.Unlock()
	for _, call := range pending {
		cn.client.dispatch.put(func() {
			call.result = Result{Err: errConnection}
			call.group.finish()
		})
	}
}

// readFrame reads one response of any size. It allocates memory only as bytes arrive.
func (cn *conn) readFrame() (h zkproto.ReplyHeader, body []byte, err error) {
	frame, err := zkproto.ReadFrame(cn.in, math.MaxInt32, nil)
	if err != nil {
		return h, nil, err
	}
	return zkproto.ParseResponse(frame)
}

func (cn *conn) handle(h zkproto.ReplyHeader, body []byte) error {
	switch h.XID {
	case zkproto.XIDWatch:
		return cn.event(body)
	case zkproto.XIDPing:
		cn.mu.Lock()
		at := cn.pingSentAt
		cn.pingSentAt = time.Time{}
		cn.mu.Unlock()
		cn.client.recordContact(at) // the session was certainly alive when the ping was sent
		return nil
	case zkproto.XIDSetWatches:
		if h.Err != 0 {
			return fmt.Errorf("set the watches again: %w", h.Err)
		}
		return nil
	}
	call, err := cn.takePending(h)
	if err != nil {
		return err
	}
	return cn.complete(call, h, body)
}

// takePending removes and returns the call to which a response belongs. ZooKeeper responds in order, so that must be the oldest one.
func (cn *conn) takePending(h zkproto.ReplyHeader) (*call, error) {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	if len(cn.pending) == 0 || cn.pending[0].xid != h.XID {
		return nil, fmt.Errorf("response %d belongs to no request, or is out of order", h.XID)
	}
	call := cn.pending[0]
	if h.Err == zkproto.ErrSessionMoved || h.Err == zkproto.ErrSessionExpired {
		// These errors are about the session, not about the operation. End the connection and leave the call in pending, so that it
		// gets errConnection. The reconnect will show whether the session still exists.
		return nil, h.Err
	}
	cn.pending[0] = nil
	cn.pending = cn.pending[1:]
	return call, nil
}

var errClosed = errors.New("session closed")

// complete sets the result of a call that was removed from pending. If it returns an error, the connection ends.
func (cn *conn) complete(call *call, h zkproto.ReplyHeader, body []byte) error {
	if h.Zxid > 0 {
		cn.client.lastZxid = h.Zxid
	}
	cn.client.recordContact(call.sentAt)
	cn.client.counts.latency.Since(call.sentAt)
	result := Result{}
	cn.warnIfLarge(call.op, len(body))
	decodeErr := call.op.decode(cn.client.cfg.Chroot, h.Err, body, &result)
	if decodeErr != nil { // the response is malformed, so the connection ends, and the call counts as lost with it
		result = Result{Err: errConnection}
	} else if call.op.watch != nil {
		// The server has set the watch with this operation. Register it now, before the reader can see its event.
		cn.client.watches.arm(call.op.kind, call.op.absolutePath(cn.client.cfg.Chroot), call.op.watch, h.Err)
	}
	cn.client.dispatch.put(func() {
		call.result = result
		call.group.finish()
	})
	if decodeErr == nil && call.op.kind == zkproto.OpCloseSession && h.Err == 0 {
		return errClosed
	}
	return decodeErr
}

// warnIfLarge warns of a response that is too large for Kafka's brokers to read. It warns once for each node and connection, and
// skips multi operations, which are not about one node.
func (cn *conn) warnIfLarge(op *Op, size int) {
	limit := max(cn.client.cfg.MaxPacketBytes, DefaultMaxPacketBytes)
	if size <= limit || op.isMulti() || slices.Contains(cn.largeNodes, op.path) {
		return
	}
	cn.largeNodes = append(cn.largeNodes, op.path)
	cn.client.cfg.Logger.Warn("a response of ZooKeeper is larger than jute.maxbuffer; "+
		"this broker reads it, but Kafka's brokers and tools need a higher -Djute.maxbuffer",
		"znode", op.path, "bytes", size, "limit", limit)
}

func (cn *conn) event(body []byte) error {
	var e zkproto.WatcherEvent
	if err := zkproto.Unmarshal(body, &e); err != nil {
		return fmt.Errorf("watch event: %w", err)
	}
	event := WatchEvent{Type: e.Type, Path: relative(cn.client.cfg.Chroot, e.Path)}
	for _, w := range cn.client.watches.disarm(e.Type, e.Path) {
		cn.client.dispatch.put(func() { w.fire(event) })
	}
	return nil
}
