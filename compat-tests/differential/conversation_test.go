package differential

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A target is a broker that the test sends requests to.
type target struct {
	name  string
	addr  string
	login string // the address where users log in, "" if there is none
	token []byte // the secret of a delegation token that the test has prepared
	kraft bool   // it is Kafka 4, see conversation.await
}

// A conversation is one case in one version with one broker. It stores the responses in a
// comparable form.
type conversation struct {
	t         *testing.T
	target    *target
	key       int16
	version   int16
	prefix    string   // prefix of this conversation's topic names; removed from the recorded responses
	from      net.Addr // the address of the client; nil means any
	user      string   // who logs in; "" means nobody
	conn      net.Conn
	correl    int32
	norm      *normaliser
	responses []any
}

const (
	// patience is the time limit for an answer.
	patience = 20 * time.Second
	// silence is the time after which the test assumes that there is no answer.
	silence = 300 * time.Millisecond
)

func (c *conversation) close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

func (c *conversation) dial() net.Conn {
	if c.conn == nil {
		addr := c.target.addr
		if c.user != "" {
			addr = c.target.login
		}
		conn, err := (&net.Dialer{Timeout: patience, LocalAddr: c.from}).Dial("tcp", addr)
		if err != nil {
			c.t.Fatalf("%s: %v", c.target.name, err)
		}
		c.conn = conn
		if c.user != "" {
			c.quietly(&kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"})
			if resp := c.quietly(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00" + c.user + "\x00" + userPassword)}).(*kmsg.SASLAuthenticateResponse); resp.ErrorCode != 0 {
				c.t.Fatalf("%s: %s cannot log in: %+v", c.target.name, c.user, resp)
			}
		}
	}
	return c.conn
}

// topic returns a topic name that no other conversation uses.
func (c *conversation) topic(name string) string { return c.prefix + name }

// ask sends a request and records the response. It uses the version under test if the request has
// the key under test.
func (c *conversation) ask(req kmsg.Request) kmsg.Response {
	c.t.Helper()
	if req.Key() == c.key {
		req.SetVersion(c.version)
	}
	return c.exchange(req, true)
}

// quietly sends a request that prepares the state, in the newest version of Kafka 3.9. It fails
// the test if there is no answer. It does not record the response.
func (c *conversation) quietly(req kmsg.Request) kmsg.Response {
	c.t.Helper()
	req.SetVersion(newest[req.Key()])
	resp := c.exchange(req, false)
	if resp == nil {
		c.t.Fatalf("%s: no response to key %d", c.target.name, req.Key())
	}
	return resp
}

// newest has the versions of requests that prepare the state.
var newest = map[int16]int16{0: 9, 1: 12, 2: 7, 3: 12, 8: 9, 9: 9, 10: 6, 11: 9, 12: 4, 13: 5, 14: 5, 15: 5, 16: 5, 17: 1, 18: 3, 19: 7, 20: 6, 21: 2, 22: 4,
	24: 3, 25: 3, 26: 3, 29: 3, 30: 3, 31: 3, 32: 4, 36: 2, 37: 3, 38: 3, 40: 2, 42: 2, 44: 1, 47: 0, 65: 0}

func (c *conversation) exchange(req kmsg.Request, record bool) kmsg.Response {
	c.t.Helper()
	if err := c.send(req); err != nil {
		return c.ended(err, record)
	}
	return c.receive(req, record)
}

func (c *conversation) send(req kmsg.Request) error {
	conn := c.dial() // a login has requests of its own
	c.correl++
	header, body := encode(req, c.correl)
	frame := append(binary.BigEndian.AppendUint32(nil, uint32(len(header)+len(body))), append(header, body...)...)
	_ = conn.SetDeadline(time.Now().Add(patience))
	_, err := conn.Write(frame)
	return err
}

// receive reads the response to an earlier request.
func (c *conversation) receive(req kmsg.Request, record bool) kmsg.Response {
	c.t.Helper()
	body, err := c.frame()
	if err != nil {
		return c.ended(err, record)
	}
	resp := req.ResponseKind()
	resp.SetVersion(req.GetVersion())
	if resp.Key() != 18 && resp.IsFlexible() {
		if len(body) == 0 || body[0] != 0 {
			c.t.Fatalf("%s: the response header has tags: %x", c.target.name, body[:min(len(body), 40)])
		}
		body = body[1:]
	}
	if resp.Key() == 18 && len(body) >= 2 && binary.BigEndian.Uint16(body) == 35 {
		resp.SetVersion(0) // a broker answers unknown versions in version 0
	}
	if err := resp.ReadFrom(body); err != nil {
		c.t.Errorf("%s: the response to key %d version %d cannot be decoded: %v", c.target.name, req.Key(), req.GetVersion(), err)
		c.note(record, map[string]any{"undecodable": fmt.Sprintf("%x", body)})
		return nil
	}
	if again := resp.AppendTo(nil); len(again) != len(body) {
		c.note(record, map[string]any{"surplus": len(body) - len(again)})
	}
	if record {
		c.note(true, c.norm.response(resp))
	} else {
		c.norm.learn(resp)
	}
	return resp
}

// frame reads one response and removes its size and correlation id.
func (c *conversation) frame() ([]byte, error) {
	var head [8]byte
	if _, err := io.ReadFull(c.conn, head[:]); err != nil {
		return nil, err
	}
	size := int32(binary.BigEndian.Uint32(head[:]))
	if size < 4 || size > 64<<20 {
		c.t.Fatalf("%s: a response of %d bytes", c.target.name, size)
	}
	if got := int32(binary.BigEndian.Uint32(head[4:])); got != c.correl {
		c.t.Errorf("%s: correlation id %d, want %d", c.target.name, got, c.correl)
	}
	body := make([]byte, size-4)
	_, err := io.ReadFull(c.conn, body)
	return body, err
}

func (c *conversation) ended(err error, record bool) kmsg.Response {
	c.close()
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.note(record, "no answer")
	} else {
		c.note(record, "connection closed")
	}
	return nil
}

func (c *conversation) note(record bool, what any) {
	if record {
		c.responses = append(c.responses, what)
	}
}

// raw sends any bytes with their size in front. It reads the response as if they were a request of
// the same type as req.
func (c *conversation) raw(req kmsg.Request, frame []byte) kmsg.Response {
	c.t.Helper()
	c.correl++
	return c.bytes(req, binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame)
}

func (c *conversation) bytes(req kmsg.Request, parts ...[]byte) kmsg.Response {
	c.t.Helper()
	conn := c.dial()
	_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
	for _, p := range parts {
		if _, err := conn.Write(p); err != nil {
			return c.ended(err, true)
		}
	}
	return c.receive(req, true)
}

// encode returns a request's header and body.
func encode(req kmsg.Request, correlation int32) (header, body []byte) {
	frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID("differential")).AppendRequest(nil, req, correlation)[4:]
	body = req.AppendTo(nil)
	if req.Key() == 7 && req.GetVersion() == 0 {
		return frame, body // the request without client id, whose body kmsg does not encode
	}
	header = frame[:len(frame)-len(body)]
	if req.Key() == 5 && req.GetVersion() == 4 {
		// Kafka puts the byte of KIP-866 before the controller epoch. kmsg puts it after.
		body = slices.Concat(body[:4], body[8:9], body[4:8], body[9:])
	}
	return header, body
}

// unanswered sends a request that the broker must not answer.
func (c *conversation) unanswered(req kmsg.Request) {
	c.t.Helper()
	req.SetVersion(c.version)
	c.correl++
	frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID("differential")).AppendRequest(nil, req, c.correl)
	conn := c.dial()
	_ = conn.SetDeadline(time.Now().Add(patience))
	if _, err := conn.Write(frame); err != nil {
		c.ended(err, true)
		return
	}
	_ = conn.SetReadDeadline(time.Now().Add(silence))
	var b [1]byte
	_, err := conn.Read(b[:])
	if err == nil {
		c.note(true, "an answer")
		c.close()
		return
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		c.ended(err, true)
		return
	}
	// A slow broker may still close the connection. It does so before it responds to the next request.
	if c.exchange(kmsg.NewPtrApiVersionsRequest(), false) == nil {
		c.note(true, "connection closed")
		return
	}
	c.note(true, "no answer")
}
