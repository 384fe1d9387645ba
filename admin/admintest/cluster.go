// Package admintest has a mock of a large cluster, for the tests of commands and of the console. It computes each response
// from the cluster's size, and stores nothing. The package also has a member of a streams group, for tests with real brokers.
package admintest

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Size describes a cluster. Each partition has three replicas, and ends at offset 100. Groups and topics are numbered. The
// n-th group has committed offset 90 in each partition of the n-th topic.
type Size struct {
	Brokers, Topics, PartitionsPerTopic, Groups, ACLs int
}

// Cluster is a running mock.
type Cluster struct {
	Size
	// Hook is called before each response, unless it is nil. Set it before Start.
	Hook func(broker int, req kmsg.Request)
	// Amend can change each response, unless it is nil. Set it before Start.
	Amend func(resp kmsg.Response)
	// Listen, unless it is nil, opens the port of a broker on a simulated network. Its host must be 127.0.0.1.
	Listen func() (net.Listener, error)

	listeners []net.Listener
	serving   sync.WaitGroup
	requests  atomic.Int64
}

// Start opens a port of 127.0.0.1 for each broker. Call Stop also after an error.
func (c *Cluster) Start() error {
	for range c.Brokers {
		l, err := c.listen()
		if err != nil {
			return err
		}
		c.listeners = append(c.listeners, l)
	}
	for id, l := range c.listeners {
		c.serving.Go(func() { c.accept(id, l) })
	}
	return nil
}

func (c *Cluster) listen() (net.Listener, error) {
	if c.Listen != nil {
		return c.Listen()
	}
	return net.Listen("tcp", "127.0.0.1:0")
}

// Stop closes the ports, and waits until the clients have closed their connections.
func (c *Cluster) Stop() {
	for _, l := range c.listeners {
		l.Close()
	}
	c.serving.Wait()
}

// Address returns the address of the first broker.
func (c *Cluster) Address() string { return c.listeners[0].Addr().String() }

// Requests returns the number of requests since its previous call.
func (c *Cluster) Requests() int { return int(c.requests.Swap(0)) }

func (c *Cluster) accept(broker int, l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		c.serving.Go(func() {
			defer conn.Close()
			in := bufio.NewReader(conn)
			for {
				if err := c.serve(broker, in, conn); err != nil {
					return
				}
			}
		})
	}
}

// serve responds to one request. It assumes that the request is well-formed.
func (c *Cluster) serve(broker int, in io.Reader, out io.Writer) error {
	var size int32
	if err := binary.Read(in, binary.BigEndian, &size); err != nil {
		return err
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(in, frame); err != nil {
		return err
	}
	// The header has the API key (2 bytes), the version (2), the correlation id (4), and the client id with its length (2).
	req := kmsg.RequestForKey(int16(binary.BigEndian.Uint16(frame)))
	req.SetVersion(int16(binary.BigEndian.Uint16(frame[2:])))
	clientIDLength := max(int16(binary.BigEndian.Uint16(frame[8:])), 0) // −1 stands for null
	body := frame[10+clientIDLength:]
	reply := append(make([]byte, 4), frame[4:8]...) // room for the size, and the correlation id
	// In a flexible version, the headers of request and response end with a list of tagged fields. It is empty here, which is
	// one zero byte. The header of an ApiVersions response never has that list.
	if req.IsFlexible() {
		body = body[1:]
		if req.Key() != kmsg.ApiVersions.Int16() {
			reply = append(reply, 0)
		}
	}
	if err := req.ReadFrom(body); err != nil {
		return err
	}
	c.requests.Add(1)
	if c.Hook != nil {
		c.Hook(broker, req)
	}
	resp := c.respond(broker, req)
	if resp == nil { // the mock does not implement this API
		return errors.ErrUnsupported
	}
	if c.Amend != nil {
		c.Amend(resp)
	}
	resp.SetVersion(req.GetVersion())
	reply, err := protocol.AppendResponse(reply, resp)
	if err != nil {
		return err
	}
	binary.BigEndian.PutUint32(reply, uint32(len(reply)-4))
	_, err = out.Write(reply)
	return err
}
