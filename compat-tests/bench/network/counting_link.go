package network

import (
	"io"
	"net"
	"sync/atomic"
)

// CountingLink passes connections on to a server, and counts their bytes.
type CountingLink struct {
	net.Listener
	ToServer, fromServer byteCounter
}

func StartCountingLink(to string) (*CountingLink, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	l := &CountingLink{Listener: listener}
	go AcceptAll(listener, func(client net.Conn) { l.pass(client, to) })
	return l, nil
}

// pass ends when either side closes its connection.
func (l *CountingLink) pass(client net.Conn, to string) {
	defer client.Close()
	server, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	defer server.Close()
	go func() {
		_, _ = io.Copy(client, io.TeeReader(server, &l.fromServer))
		client.Close()
	}()
	_, _ = io.Copy(server, io.TeeReader(client, &l.ToServer))
}

func (l *CountingLink) InBothDirections() int64 { return l.ToServer.Load() + l.fromServer.Load() }

type byteCounter struct{ atomic.Int64 }

func (c *byteCounter) Write(p []byte) (int, error) {
	c.Add(int64(len(p)))
	return len(p), nil
}

// AcceptAll serves each connection in a goroutine, until the listener is closed.
func AcceptAll(listener net.Listener, serve func(net.Conn)) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		go serve(conn)
	}
}
