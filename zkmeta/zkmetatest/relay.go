// Package zkmetatest helps to test ZooKeeper clients. It provides a server, embedded or
// real, and a relay that drops chosen requests and responses.
package zkmetatest

import (
	"context"
	"errors"
	"net"
	"sync"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// Dial opens a connection to a server.
type Dial func(ctx context.Context, addr string) (net.Conn, error)

const maxFrame = 16 << 20

// Relay forwards connections between a client and a server, and cuts them at chosen points:
// before a request reaches the server, or before its response reaches the client. In the
// second case the client cannot know that the request was executed.
//
// The client under test uses the relay's Dial. A "rule" is a function that gets the operation of a request, and returns true to
// cut the connection. All connections share the rules. mu guards the rules, and is held while one is called.
type Relay struct {
	dial Dial

	mu           sync.Mutex
	links        map[*link]struct{}
	refuse       bool
	loseRequest  func(zkproto.Op) bool
	loseResponse func(zkproto.Op) bool
	running      sync.WaitGroup
}

// NewRelay returns a relay to the server that dial connects to.
func NewRelay(dial Dial) *Relay { return &Relay{dial: dial, links: map[*link]struct{}{}} }

// LoseRequest sets a rule. If it returns true for a request, the connection is cut before
// the request reaches the server. nil removes the rule.
func (r *Relay) LoseRequest(rule func(zkproto.Op) bool) {
	r.mu.Lock()
	r.loseRequest = rule
	r.mu.Unlock()
}

// LoseResponse sets a rule. If it returns true for a request, the connection is cut before its
// response reaches the client. nil removes the rule.
func (r *Relay) LoseResponse(rule func(zkproto.Op) bool) {
	r.mu.Lock()
	r.loseResponse = rule
	r.mu.Unlock()
}

// Cut cuts all connections.
func (r *Relay) Cut() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for l := range r.links {
		l.cut()
	}
}

// Refuse makes the relay refuse or accept new connections. Existing connections stay open.
func (r *Relay) Refuse(refuse bool) {
	r.mu.Lock()
	r.refuse = refuse
	r.mu.Unlock()
}

// Close cuts all connections and waits for the relay's goroutines.
func (r *Relay) Close() {
	r.Refuse(true)
	r.Cut()
	r.running.Wait()
}

// Dial connects to the server through the relay.
func (r *Relay) Dial(ctx context.Context, addr string) (net.Conn, error) {
	r.mu.Lock()
	refused := r.refuse
	r.mu.Unlock()
	if refused {
		return nil, errors.New("the relay refuses connections")
	}
	server, err := r.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	near, far := net.Pipe() // the client gets near, and the relay keeps far
	l := &link{relay: r, client: far, server: server, ops: map[int32]zkproto.Op{}}
	r.mu.Lock()
	r.links[l] = struct{}{}
	r.mu.Unlock()
	r.running.Go(l.requests)
	r.running.Go(l.responses)
	return near, nil
}

// link is one relayed connection. The relay's mu guards ops.
type link struct {
	relay          *Relay
	client, server net.Conn
	ops            map[int32]zkproto.Op // outstanding requests by xid
}

func (l *link) cut() {
	l.client.Close()
	l.server.Close()
}

func (l *link) end() {
	l.cut()
	l.relay.mu.Lock()
	delete(l.relay.links, l)
	l.relay.mu.Unlock()
}

// requests forwards what the client sends. The first frame is the connect request, which
// has no header.
func (l *link) requests() {
	defer l.end()
	for first := true; ; first = false {
		frame, err := zkproto.ReadFrame(l.client, maxFrame, nil)
		if err != nil {
			return
		}
		if !first {
			h, _, err := zkproto.ParseRequest(frame)
			if err != nil || l.loseRequest(h) {
				return
			}
		}
		if !forward(l.server, frame) {
			return
		}
	}
}

// loseRequest reports whether the rule drops a request. It also records the request's operation for loseResponse, because
// a response has only the xid, the number of its request.
func (l *link) loseRequest(h zkproto.RequestHeader) bool {
	l.relay.mu.Lock()
	defer l.relay.mu.Unlock()
	if h.XID >= 0 { // negative xids are fixed values for special messages, such as pings
		l.ops[h.XID] = h.Op
	}
	return l.relay.loseRequest != nil && l.relay.loseRequest(h.Op)
}

// responses forwards what the server sends. The first frame is the connect response, which has no header.
func (l *link) responses() {
	defer l.end()
	for first := true; ; first = false {
		frame, err := zkproto.ReadFrame(l.server, maxFrame, nil)
		if err != nil {
			return
		}
		if !first {
			h, _, err := zkproto.ParseResponse(frame)
			if err != nil || l.loseResponse(h) {
				return
			}
		}
		if !forward(l.client, frame) {
			return
		}
	}
}

func (l *link) loseResponse(h zkproto.ReplyHeader) bool {
	l.relay.mu.Lock()
	defer l.relay.mu.Unlock()
	op, ok := l.ops[h.XID]
	delete(l.ops, h.XID)
	return ok && l.relay.loseResponse != nil && l.relay.loseResponse(op)
}

func forward(to net.Conn, frame []byte) bool {
	_, err := to.Write(append(zkproto.AppendInt(nil, int32(len(frame))), frame...))
	return err == nil
}

// IsWrite reports whether an operation writes.
func IsWrite(op zkproto.Op) bool {
	switch op {
	case zkproto.OpCreate, zkproto.OpCreate2, zkproto.OpDelete, zkproto.OpSetData, zkproto.OpMulti, zkproto.OpSetACL:
		return true
	}
	return false
}

// Nth returns a rule that is true only for the nth writing request, counted from 0. wasReached reports whether the rule has seen that
// request.
func Nth(n int) (rule func(zkproto.Op) bool, wasReached func() bool) {
	var mu sync.Mutex
	seen := 0
	rule = func(op zkproto.Op) bool {
		if !IsWrite(op) {
			return false
		}
		mu.Lock()
		defer mu.Unlock()
		seen++
		return seen == n+1
	}
	wasReached = func() bool {
		mu.Lock()
		defer mu.Unlock()
		return seen > n
	}
	return rule, wasReached
}
