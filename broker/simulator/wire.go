package simulator

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/testkit/simnet"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Wire is a client's connection to a broker. One goroutine uses it.
type Wire struct {
	process *simnet.Process
	login   func(context.Context, net.Conn) (net.Conn, error)
	conn    net.Conn // nil while there is none
	broker  int32
	id      int32   // the last correlation id
	pending []int32 // the correlation ids of the requests without a response yet

	Timeout  time.Duration // for a connection, and for metadata; 2 s if 0
	ClientID string        // "simulated" if empty
}

// NewWire returns a wire of the clients' process. It connects at its first request.
func (c *Cluster) NewWire() *Wire { return &Wire{process: c.Clients, login: c.Login} }

// NewWire returns a wire of any process.
func NewWire(process *simnet.Process) *Wire { return &Wire{process: process} }

func (w *Wire) patience() time.Duration { return cmp.Or(w.Timeout, 2*time.Second) }

// Versions of requests: the last ones without tagged fields, and the first version of OffsetFetch
// that can require stable offsets.
const (
	ProduceVersion         = 8
	FetchVersion           = 11
	listOffsetsVersion     = 5
	metadataVersion        = 8
	CreateTopicsVersion    = 4
	initProducerVersion    = 1
	findCoordinatorVersion = 2
	joinGroupVersion       = 5
	syncGroupVersion       = 3
	heartbeatVersion       = 3
	leaveGroupVersion      = 3
	offsetCommitVersion    = 7
	offsetFetchVersion     = 7
	offsetDeleteVersion    = 0
	deleteGroupsVersion    = 1
)

// Open connects to a broker, unless it is connected to it already.
func (w *Wire) Open(broker int32) error {
	if w.conn != nil && w.broker == broker {
		return nil
	}
	w.Close()
	ctx, cancel := context.WithTimeout(context.Background(), w.patience())
	defer cancel()
	conn, err := w.process.Dial(ctx, MemberAddress(int(broker)))
	if err != nil {
		return err
	}
	w.conn, w.broker = conn, broker
	if w.login == nil {
		return nil
	}
	loggedIn, err := w.login(ctx, conn)
	if err != nil {
		w.Close()
		return err
	}
	w.conn = loggedIn
	return nil
}

// Close closes the connection. The next request opens a new one.
func (w *Wire) Close() {
	if w.conn != nil {
		w.conn.Close()
	}
	w.conn, w.pending = nil, nil
}

// Send sends a request over the open connection, and does not wait for the response.
func (w *Wire) Send(req kmsg.Request) error {
	w.id++
	w.pending = append(w.pending, w.id)
	return protocol.WriteRequest(w.conn, w.id, cmp.Or(w.ClientID, "simulated"), req)
}

// Receive reads the response to the oldest outstanding request. resp has its version.
func (w *Wire) Receive(resp kmsg.Response, timeout time.Duration) error {
	w.conn.SetReadDeadline(time.Now().Add(timeout))
	frame, err := protocol.ReadFrame(w.conn, 64<<20, nil)
	if err != nil {
		return err
	}
	if id := w.pending[0]; len(frame) < 4 || int32(binary.BigEndian.Uint32(frame)) != id {
		return fmt.Errorf("the response to request %d begins with %x", id, frame[:min(4, len(frame))])
	}
	w.pending = w.pending[1:]
	body := frame[4:]
	if resp.IsFlexible() {
		body = body[1:] // no tagged fields
	}
	return resp.ReadFrom(body)
}

// Ask sends a request and waits for the response. After an error, the connection is closed.
func (w *Wire) Ask(broker int32, req kmsg.Request, version int16, timeout time.Duration) (kmsg.Response, error) {
	req.SetVersion(version)
	resp := req.ResponseKind()
	resp.SetVersion(version)
	err := w.Open(broker)
	if err == nil {
		err = w.Send(req)
	}
	if err == nil {
		err = w.Receive(resp, timeout)
	}
	if err != nil {
		w.Close()
	}
	return resp, err
}
