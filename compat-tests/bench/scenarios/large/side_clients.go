package large

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/bench/wire"
)

// sideClients put a load on a broker while a producer is measured. They send prepared requests and discard the
// responses, so that they take little processor time.
type sideClients struct {
	addr    string
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	responses atomic.Int64
	broken    atomic.Int64 // connections
}

func newSideClients(addr string) *sideClients {
	ctx, cancel := context.WithCancel(context.Background())
	return &sideClients{addr: addr, ctx: ctx, cancel: cancel}
}

func (s *sideClients) stop() {
	s.cancel()
	s.running.Wait()
}

// sideClient has one request in flight.
type sideClient struct {
	request            []byte        // a frame, which clients share
	sendRate, readRate int           // bytes a second; 0 means no limit
	headStart          int           // bytes of the first request that are sent at once
	delay              time.Duration // before the first request
	wantsSession       bool
}

// add starts a client. It connects again after an error.
func (s *sideClients) add(c sideClient) {
	s.running.Go(func() {
		for wait := c.delay; sleepUnlessDone(s.ctx, wait); wait = 100 * time.Millisecond {
			if s.converse(c) != nil && s.ctx.Err() == nil {
				s.broken.Add(1)
			}
		}
	})
}

// slowReadBuffer keeps the kernel from reading far ahead of a slow client.
const slowReadBuffer = 256 << 10

func (s *sideClients) converse(c sideClient) error {
	conn, err := new(net.Dialer).DialContext(s.ctx, "tcp", s.addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(s.ctx, func() { conn.Close() })()
	if c.readRate > 0 {
		if err := conn.(*net.TCPConn).SetReadBuffer(slowReadBuffer); err != nil {
			return err
		}
	}
	if _, err := conn.Write(c.request[:c.headStart]); err != nil {
		return err
	}
	request := c.request[c.headStart:]
	var session fetchSession
	for {
		err := inPieces(len(request), c.sendRate, func(from, to int) error {
			_, err := conn.Write(request[from:to])
			return err
		})
		if err != nil {
			return err
		}
		head, err := discardResponse(conn, c.readRate)
		if err != nil {
			return err
		}
		s.responses.Add(1)
		request = c.request
		if c.wantsSession {
			request = session.next(head, c.request)
		}
	}
}

// responseHead is the beginning of a response. That of Fetch has a header, a throttle time, an error code and a session id.
type responseHead [wire.FlexibleHeader + 4 + 2 + 4]byte

func discardResponse(conn net.Conn, rate int) (head responseHead, err error) {
	var first [4 + len(head)]byte
	if _, err := io.ReadFull(conn, first[:]); err != nil {
		return head, err
	}
	rest := int(binary.BigEndian.Uint32(first[:])) - len(head)
	return responseHead(first[4:]), inPieces(rest, rate, func(from, to int) error {
		_, err := io.CopyN(io.Discard, conn, int64(to-from))
		return err
	})
}

// inPieces moves some bytes at a rate, in ten pieces a second. It does not make up for a piece that was late.
func inPieces(size, rate int, move func(from, to int) error) error {
	if rate == 0 {
		return move(0, size)
	}
	const perSecond = 10
	for from := 0; from < size; from += rate / perSecond {
		begin := time.Now()
		if err := move(from, min(size, from+rate/perSecond)); err != nil {
			return err
		}
		time.Sleep(time.Second/perSecond - time.Since(begin))
	}
	return nil
}

// fetchSession follows the session of an idle consumer.
type fetchSession struct{ epoch int32 }

// next returns the request that follows a response. Without a session, a consumer asks for one again, as Java's does.
func (f *fetchSession) next(head responseHead, full []byte) []byte {
	id := int32(binary.BigEndian.Uint32(head[len(head)-4:]))
	if id == 0 {
		f.epoch = 0
		return full
	}
	f.epoch++
	request := consumerFetch()
	request.SessionID, request.SessionEpoch = id, f.epoch
	return frameOf(request)
}

// consumerFetch returns a fetch with the defaults of Java's consumer, without a session and without partitions.
func consumerFetch() *kmsg.FetchRequest {
	request := kmsg.NewPtrFetchRequest()
	request.MaxWaitMillis, request.MinBytes, request.MaxBytes, request.SessionEpoch = 500, 1, 50<<20, -1
	return request
}

func frameOf(request kmsg.Request) []byte {
	request.SetVersion(wire.Versions[kmsg.Key(request.Key())])
	return wire.Formatter.AppendRequest(nil, request, 0)
}

func sleepUnlessDone(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return ctx.Err() == nil
	}
}
