package api

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
)

// stallingProducer has a connection of its own to the transaction coordinator, as librdkafka has.
type stallingProducer struct {
	*producer
	conn net.Conn
}

func (p *stallingProducer) connect() {
	conn := p.w.dial(p.w.brokers)
	p.w.t.Cleanup(func() { conn.Close() })
	p.conn = conn
}

// on sends the requests of f over the producer's connection.
func (p *stallingProducer) on(f func()) {
	shared := p.w.conn
	p.w.conn = p.conn
	defer func() { p.w.conn = shared }()
	f()
}

func (p *stallingProducer) addGroup() {
	p.w.t.Helper()
	p.on(func() {
		if code := p.addOffsets(0, "g"); code != 0 {
			p.w.t.Fatalf("AddOffsetsToTxn: error code %d", code)
		}
	})
}

// expectOpen fails if the broker closes the connection within d.
func (p *stallingProducer) expectOpen(d time.Duration) {
	p.w.t.Helper()
	p.conn.SetReadDeadline(time.Now().Add(d))
	if _, err := p.conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		p.w.t.Fatalf("read: %v, want an open connection", err)
	}
}

// expectWoken fails unless the broker closes the connection after a second, and within three.
func (p *stallingProducer) expectWoken() {
	p.w.t.Helper()
	p.expectOpen(stallCheck - time.Millisecond)
	p.conn.SetReadDeadline(time.Now().Add(2 * stallCheck))
	if _, err := p.conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		p.w.t.Fatalf("read: %v, want a closed connection", err)
	}
	p.connect()
}

func TestStalledProducer(t *testing.T) {
	const long = 20 * time.Second
	for name, run := range map[string]func(*world, *stallingProducer){
		"is woken once for each new coordinator": func(w *world, p *stallingProducer) {
			for epoch := int32(1); epoch <= 2; epoch++ {
				w.coordinate(epoch)
				p.addGroup()
				p.expectWoken()
				p.addGroup()
				p.expectOpen(long)
			}
			if code := p.txnOffsets(3, "g", 7); code != 0 {
				w.t.Fatalf("TxnOffsetCommit: error code %d", code)
			}
			p.ended(true)
			w.logs.await(w.t, "closed the connection of a waiting producer", 2)
		},
		"is woken if the coordinator changes while it waits": func(w *world, p *stallingProducer) {
			p.addGroup()
			p.expectOpen(long + stallCheck/2)
			w.coordinate(1)
			p.expectWoken()
		},
		"is woken only when there is a coordinator": func(w *world, p *stallingProducer) {
			w.assign(protocol.ConsumerOffsetsTopic, 2, 3, 1, []int32{3}) // broker 3 is not alive
			p.addGroup()
			p.expectOpen(long + stallCheck/2)
			w.coordinate(2)
			p.expectWoken()
		},
		"is woken after an abort": func(w *world, p *stallingProducer) {
			w.coordinate(1)
			p.addGroup()
			p.ended(false)
			p.expectOpen(long)
			p.addGroup()
			p.expectWoken()
		},
		"is only slow if it has committed with this coordinator": func(w *world, p *stallingProducer) {
			w.coordinate(1)
			p.addGroup()
			p.ended(true)
			p.addGroup()
			p.expectOpen(long)
		},
		"keeps a connection that it has used for records": func(w *world, p *stallingProducer) {
			w.coordinate(1)
			p.on(func() {
				p.add(3, 0)
				p.must(0, "a")
			})
			p.addGroup()
			p.expectOpen(long)
		},
		"keeps a busy connection": func(w *world, p *stallingProducer) {
			w.coordinate(1)
			p.addGroup()
			for range 20 {
				p.expectOpen(stallCheck / 4)
				p.on(func() { call[*kmsg.ApiVersionsResponse](w, 0, kmsg.NewPtrApiVersionsRequest()) })
			}
			p.expectOpen(stallCheck / 4)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTxnWorld(t)
				p := &stallingProducer{producer: w.begin("id")}
				p.connect()
				run(w, p)
			})
		})
	}
}
