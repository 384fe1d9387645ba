package harness

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"
)

// maxRelayed is the largest frame that a Relay forwards, in bytes.
const maxRelayed = 100 << 20

// A Watcher sees the frames of one connection, without their sizes, before Relay forwards them.
// Two goroutines call Request and Response. The Watcher must not keep a frame.
type Watcher interface {
	Request(frame []byte)  // sent by the client
	Response(frame []byte) // sent by the server
}

// Relay forwards the frames between a server and its clients. It works for Kafka and ZooKeeper,
// because frames of both begin with a 4-byte size.
type Relay struct {
	Addr string // host:port where the relay listens

	server string
	watch  func() Watcher

	mu      sync.Mutex
	conns   map[net.Conn]struct{}
	ended   bool
	running sync.WaitGroup
}

// StartRelay creates a relay to the server at an address. The server may start later. Each
// connection gets its own Watcher. The relay ends with the test.
func StartRelay(t TB, server string, watch func() Watcher) *Relay {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &Relay{Addr: l.Addr().String(), server: server, watch: watch, conns: map[net.Conn]struct{}{}}
	r.running.Go(func() { r.accept(l) })
	t.Cleanup(func() {
		l.Close()
		r.cut()
		r.running.Wait()
	})
	return r
}

func (r *Relay) accept(l net.Listener) {
	for {
		client, err := l.Accept()
		if err != nil {
			return
		}
		server, err := net.Dial("tcp", r.server)
		if err != nil {
			client.Close()
			continue
		}
		if !r.add(client, server) {
			return
		}
		w := r.watch()
		r.running.Go(func() { r.pass(server, client, w.Request) })
		r.running.Go(func() { r.pass(client, server, w.Response) })
	}
}

// add registers connections for cut. If the relay has ended, it closes them.
func (r *Relay) add(client, server net.Conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.conns[client], r.conns[server] = struct{}{}, struct{}{}
	if r.ended {
		client.Close()
		server.Close()
	}
	return !r.ended
}

func (r *Relay) cut() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended = true
	for c := range r.conns {
		c.Close()
	}
}

// pass forwards frames until one side closes its connection. Then it closes the other one.
func (r *Relay) pass(to, from net.Conn, see func([]byte)) {
	defer to.Close()
	defer from.Close()
	for {
		frame, err := readFrame(from)
		if err != nil {
			return
		}
		see(frame[4:])
		if _, err := to.Write(frame); err != nil {
			return
		}
	}
}

func readFrame(from io.Reader) ([]byte, error) {
	size := make([]byte, 4)
	if _, err := io.ReadFull(from, size); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(size)
	if n > maxRelayed {
		return nil, fmt.Errorf("a frame of %d bytes, more than %d", n, maxRelayed)
	}
	frame := append(size, make([]byte, n)...)
	_, err := io.ReadFull(from, frame[4:])
	return frame, err
}
