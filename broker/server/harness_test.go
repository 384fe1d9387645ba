package server

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/gracchus-mq/gracchus/internal/sys/inproc"
	"github.com/gracchus-mq/gracchus/internal/testkit/poll"
	"github.com/gracchus-mq/gracchus/protocol"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testWait is the deadline for events that must happen. No test waits for it to pass.
const testWait = 2 * time.Minute

// patiently waits for a state that no event announces. Tests with real sockets need it.
var patiently = poll.Within(testWait).Every(time.Millisecond)

// harness is a server with one client listener, and its log.
type harness struct {
	t    *testing.T
	srv  *Server
	dial func() net.Conn
	logs *logBuffer
}

type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// start runs a server on a loopback socket ("tcp"), with TLS on it ("tls"), or on pipes ("pipe").
func start(t *testing.T, network string, cfg Config, listener Listener, routes ...Route) *harness {
	t.Helper()
	h := &harness{t: t, logs: &logBuffer{}}
	cfg.Log = slog.New(slog.NewTextHandler(h.logs, &slog.HandlerOptions{Level: slog.LevelInfo}))
	listener.Name = "PLAINTEXT"
	switch network {
	case "tcp", "tls":
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		listener.Listener = l
		if network == "tls" && listener.TLS == nil {
			listener.TLS = encrypted(t, nil)
		}
		h.dial = func() net.Conn {
			c, err := net.Dial("tcp", l.Addr().String())
			if err == nil && network == "tls" {
				encrypted := tls.Client(c, listener.TLS.Client("localhost"))
				c, err = encrypted, encrypted.Handshake()
			}
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { c.Close() })
			return c
		}
	case "pipe":
		l := inproc.Listen("test")
		listener.Listener = l
		h.dial = func() net.Conn {
			c, err := l.Dial(context.Background())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { c.Close() })
			return c
		}
	}
	srv, err := New(cfg, routes, []Listener{listener})
	if err != nil {
		t.Fatal(err)
	}
	h.srv = srv
	if err := srv.Start(context.Background()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { h.stop() })
	return h
}

func (h *harness) stop() {
	h.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testWait)
	defer cancel()
	if err := h.srv.Stop(ctx); err != nil {
		h.t.Error(err)
	}
}

// send opens a connection and sends a request, without a wait for the server to read it. It needs testing/synctest.
func (h *harness) send(request []byte) net.Conn {
	c := h.dial()
	go c.Write(request) // the test expects the response
	synctest.Wait()
	return c
}

// frame returns a request with the given key and version, client id "c" and body.
func frame(key protocol.APIKey, version int16, correlation int32, body string) []byte {
	return frameFrom("c", key, version, correlation, body)
}

// frameFrom is frame with another client id.
func frameFrom(clientID string, key protocol.APIKey, version int16, correlation int32, body string) []byte {
	b := make([]byte, 4)
	b = binary.BigEndian.AppendUint16(b, uint16(key))
	b = binary.BigEndian.AppendUint16(b, uint16(version))
	b = binary.BigEndian.AppendUint32(b, uint32(correlation))
	b = binary.BigEndian.AppendUint16(b, uint16(len(clientID)))
	b = append(b, clientID...)
	b = append(b, body...)
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	return b
}

func write(t *testing.T, c net.Conn, b []byte) {
	t.Helper()
	c.SetWriteDeadline(time.Now().Add(testWait))
	if _, err := c.Write(b); err != nil {
		t.Fatal(err)
	}
}

// readFrame returns the next response. Any goroutine may call it.
func readFrame(c net.Conn) ([]byte, error) {
	c.SetReadDeadline(time.Now().Add(testWait))
	return protocol.ReadFrame(c, 200<<20, nil)
}

// read returns the correlation id and body of the next response.
func read(t *testing.T, c net.Conn) (int32, string) {
	t.Helper()
	b, err := readFrame(c)
	if err != nil {
		t.Fatal(err)
	}
	return int32(binary.BigEndian.Uint32(b)), string(b[4:])
}

func expect(t *testing.T, c net.Conn, correlation int32, body string) {
	t.Helper()
	if gotID, got := read(t, c); gotID != correlation || got != body {
		t.Fatalf("response %d %.80q, want %d %.80q", gotID, got, correlation, body)
	}
}

// expectClosed fails unless the server closes the connection without a response.
func expectClosed(t *testing.T, c net.Conn) {
	t.Helper()
	c.SetReadDeadline(time.Now().Add(testWait))
	var b [1]byte
	n, err := c.Read(b[:])
	var timeout net.Error
	if n != 0 || err == nil || errors.As(err, &timeout) && timeout.Timeout() {
		t.Fatalf("read %d bytes, error %v; want a closed connection", n, err)
	}
}

// expectOneLine fails unless exactly one line was logged, with all of the words.
func (h *harness) expectOneLine(words ...string) {
	h.t.Helper()
	h.stop()
	got := h.logs.String()
	if strings.Count(got, "\n") != 1 {
		h.t.Fatalf("want one line in the log, have %q", got)
	}
	for _, w := range words {
		if !strings.Contains(got, w) {
			h.t.Fatalf("the log line is %q, want it to contain %q", got, w)
		}
	}
}

// echo responds with the body.
func echo(_ context.Context, r *Request) error {
	p := r.NewResponse()
	p.Buf = append(p.Buf, r.Body...)
	r.Send(p)
	return nil
}

// The keys that tests use, in low versions whose headers have no tags.
func echoRoute() Route { return Route{Key: protocol.Metadata, Max: 4, Handle: echo} }

// holder is a handler like that of Produce: it queues every response, and passes the queued responses to
// the test.
type holder struct {
	queued chan *QueuedResponse
}

func (h holder) handle(_ context.Context, r *Request) error {
	p := r.NewResponse()
	p.Buf = append(p.Buf, r.Body...)
	h.queued <- r.Queue(p)
	return nil
}

func holdRoute() (Route, chan *QueuedResponse) {
	h := holder{queued: make(chan *QueuedResponse, 2000)}
	return Route{Key: protocol.Produce, Max: 8, Overlap: true, Handle: h.handle}, h.queued
}

func onEach(t *testing.T, f func(t *testing.T, network string)) {
	for _, network := range []string{"tcp", "tls", "pipe"} {
		t.Run(network, func(t *testing.T) { f(t, network) })
	}
}
