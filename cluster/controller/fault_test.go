package controller

import (
	"encoding/binary"
	"net"
	"sync"
	"time"
)

// fault interrupts the connection of broker 1 to ZooKeeper at one of its writes. After that
// nothing passes in either direction, as if the process had stopped. One second later fault
// calls afterwards, which decides how the test continues.
type fault struct {
	mu         sync.Mutex
	left       int  // number of writes until the fault, including the interrupted one
	delivered  bool // the interrupted write reaches ZooKeeper, but its response is lost
	triggered  bool
	afterwards func()
}

// pass decides whether a request is forwarded to ZooKeeper, and whether the connection is
// dead afterwards.
func (f *fault) pass(op uint32) (forward, dead bool) {
	if f == nil {
		return true, false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.triggered {
		return true, false // a fault happens only once
	}
	switch op {
	case 1, 2, 5, 14: // create, delete, setData, multi
	default:
		return true, false
	}
	if f.left--; f.left > 0 {
		return true, false
	}
	f.triggered = true
	time.AfterFunc(time.Second, f.afterwards)
	return f.delivered, true
}

// faultyConn splits the data to ZooKeeper into requests and applies the cluster's fault to
// each.
type faultyConn struct {
	net.Conn
	current func() *fault
	latency func() time.Duration
	// together: answers to requests that were sent at one time are delayed together, as on a slow network.
	together bool
	delayed  time.Time // when the last delay began

	mu        sync.Mutex
	connected bool // the first frame, which opens the session, was sent
	rest      []byte
	sent      time.Time // the last request
	dead      bool
}

func (c *faultyConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rest = append(c.rest, b...)
	c.sent = time.Now()
	for !c.dead && len(c.rest) >= 4 {
		size := 4 + int(binary.BigEndian.Uint32(c.rest))
		if len(c.rest) < size {
			break
		}
		frame := c.rest[:size]
		c.rest = c.rest[size:]
		forward := true
		if c.connected {
			forward, c.dead = c.current().pass(binary.BigEndian.Uint32(frame[8:]))
		}
		c.connected = true
		if forward {
			if _, err := c.Conn.Write(frame); err != nil {
				return 0, err
			}
		}
	}
	return len(b), nil
}

func (c *faultyConn) Read(b []byte) (int, error) {
	for {
		n, err := c.Conn.Read(b)
		c.mu.Lock()
		dead, waits := c.dead, !c.together || c.sent.After(c.delayed)
		c.mu.Unlock()
		if waits {
			c.delayed = time.Now()
			time.Sleep(c.latency())
		}
		if err != nil || !dead {
			return n, err
		}
	}
}
