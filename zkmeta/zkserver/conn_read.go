package zkserver

import (
	"bufio"
	"encoding/binary"
	"io"
	"time"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// request is a decoded frame, or a four-letter word: one of ZooKeeper's text commands, such as "ruok".
type request struct {
	header         zkproto.RequestHeader
	body           zkproto.Record
	malformed      bool // the body could not be decoded
	fourLetterWord string
	auth           saslStep // for a SASL request: the result, which the reading goroutine has computed already
	size           int
	at             time.Time
}

// read reads requests until the connection ends. Any error closes the connection, and a ZooKeeper
// client then reconnects.
func (c *conn) read() {
	defer c.close()
	in := bufio.NewReaderSize(c.nc, 16<<10)
	if c.nc.SetReadDeadline(time.Now().Add(handshakeTimeout)) != nil {
		return
	}
	if !c.readFirst(in) {
		return
	}
	if c.nc.SetReadDeadline(time.Time{}) != nil {
		return
	}
	limit := c.cfg.MaxRequestBytes
	if c.internal {
		limit = LargestRequest
	}
	for c.waitForRoom() {
		frame, err := zkproto.ReadFrame(in, limit, nil)
		if err != nil {
			return
		}
		if s := c.session.Load(); s != nil {
			s.touch(c.clock.now()) // restarts the session's timeout
		}
		r, err := c.decode(frame)
		if err != nil {
			return
		}
		c.enqueue(r)
	}
}

// readFirst reads the connect request or a four-letter word. A word is sent in place of the
// frame length. readFirst returns true if further requests may follow.
func (c *conn) readFirst(in *bufio.Reader) bool {
	var head [4]byte
	if _, err := io.ReadFull(in, head[:]); err != nil {
		return false
	}
	if word := string(head[:]); isFourLetterWord(word) {
		c.enqueue(request{fourLetterWord: word, at: time.Now()})
		// The client sends nothing more. The connection is closed after the response.
		<-c.ended
		return false
	}
	n := int(int32(binary.BigEndian.Uint32(head[:])))
	if n < 0 || n > c.cfg.MaxRequestBytes {
		return false
	}
	frame, err := zkproto.ReadBody(in, n, nil)
	if err != nil {
		return false
	}
	connect := &zkproto.ConnectRequest{}
	if zkproto.Unmarshal(frame, connect) != nil {
		return false
	}
	c.enqueue(request{header: zkproto.RequestHeader{Op: zkproto.OpCreateSession}, body: connect, size: len(frame), at: time.Now()})
	return true
}

// decode turns a frame into a request. Only a malformed header is an error; a malformed body gets a response.
func (c *conn) decode(frame []byte) (request, error) {
	r := request{size: len(frame), at: time.Now()}
	header, body, err := zkproto.ParseRequest(frame)
	if err != nil {
		return request{}, err
	}
	r.header = header
	r.body = zkproto.NewRequest(r.header.Op)
	if r.body != nil { // nil if the operation is unknown or not supported
		r.malformed = zkproto.Unmarshal(body, r.body) != nil
	}
	if token, ok := r.body.(*zkproto.SASLToken); ok && !r.malformed {
		r.auth = c.authenticate(token.Token)
	}
	return r, nil
}
