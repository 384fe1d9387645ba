package server

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/inproc"
	"github.com/gracchus-mq/gracchus/protocol"
)

func TestDrainRespondsToWhatWasRead(t *testing.T) {
	onEach(t, func(t *testing.T, network string) {
		hold, queued := holdRoute()
		h := start(t, network, Config{}, Listener{}, hold, echoRoute())
		busy, idle := h.dial(), h.dial()
		write(t, idle, frame(protocol.Metadata, 1, 1, "x"))
		expect(t, idle, 1, "x")
		write(t, busy, frame(protocol.Produce, 3, 2, "y"))
		s := <-queued

		drained := make(chan error, 1)
		go func() { drained <- h.srv.Drain(t.Context()) }()
		expectClosed(t, idle)
		select {
		case err := <-drained:
			t.Fatalf("Drain returned %v before the last response was sent", err)
		default:
		}
		s.Release()
		expect(t, busy, 2, "y")
		expectClosed(t, busy)
		if err := <-drained; err != nil {
			t.Error(err)
		}
	})
}

// A client that has not got any response when the server stops sees a reset, not a normal end.
func TestStopResetsNewConnections(t *testing.T) {
	for network, first := range map[string][]byte{
		"tcp": {},
		"tls": clientHello(t, &tls.Config{InsecureSkipVerify: true})[:20],
	} {
		t.Run(network, func(t *testing.T) {
			h := start(t, network, Config{}, Listener{}, echoRoute())
			connected := h.dial()
			begun, err := net.Dial("tcp", connected.RemoteAddr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer begun.Close()
			write(t, begun, first)
			patiently.Until(t, "the server has accepted the connections", func() bool { return len(h.srv.conns.all()) >= 2 })
			if err := h.srv.Drain(t.Context()); err != nil {
				t.Fatal(err)
			}
			for name, c := range map[string]net.Conn{"connected": connected, "begun": begun} {
				c.SetReadDeadline(time.Now().Add(testWait))
				if _, err := c.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
					t.Errorf("%s: the client sees %v, want a reset", name, err)
				}
			}
		})
	}
}

func TestDrainEndsWithItsContext(t *testing.T) {
	hold, queued := holdRoute()
	h := start(t, "tcp", Config{}, Listener{}, hold)
	c := h.dial()
	write(t, c, frame(protocol.Produce, 3, 2, "y"))
	s := <-queued
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := h.srv.Drain(ctx); !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "1 connections") {
		t.Errorf("Drain returned %v, want context.Canceled and one connection", err)
	}
	h.stop() // gives the held response up
	s.Release()
}

func TestInternalListenerOutlivesDrain(t *testing.T) {
	self, client := inproc.Listen("self"), inproc.Listen("client")
	srv, err := New(Config{}, []Route{echoRoute()}, []Listener{
		{Listener: self, Name: "PLAINTEXT", Internal: true}, {Listener: client, Name: "PLAINTEXT"}})
	if err != nil {
		t.Fatal(err)
	}
	srv.Start(t.Context())
	c, err := self.Dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := srv.Drain(t.Context()); err != nil {
		t.Fatal(err)
	}
	write(t, c, frame(protocol.Metadata, 1, 1, "x"))
	expect(t, c, 1, "x")
	if err := srv.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	expectClosed(t, c)
}

// Stop returns an error if a handler does not return, and can be called again to wait for it.
func TestStopReportsLeaks(t *testing.T) {
	entered, leave := make(chan struct{}), make(chan struct{})
	h := start(t, "tcp", Config{}, Listener{}, Route{Key: protocol.Fetch, Max: 4, Handle: func(ctx context.Context, r *Request) error {
		close(entered)
		<-ctx.Done() // the connection's end reaches the handler
		<-leave
		return ctx.Err()
	}})
	write(t, h.dial(), frame(protocol.Fetch, 4, 1, ""))
	<-entered
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := h.srv.Stop(ctx); err == nil || !strings.Contains(err.Error(), "still running") {
		t.Errorf("Stop returned %v while a handler runs, want an error that says so", err)
	}
	close(leave)
	h.stop()
}

func TestNewRefuses(t *testing.T) {
	l := []Listener{{Listener: inproc.Listen("x"), Name: "X"}}
	for name, try := range map[string]func() (*Server, error){
		"two routes for a key": func() (*Server, error) { return New(Config{}, []Route{echoRoute(), echoRoute()}, l) },
		"no handler":           func() (*Server, error) { return New(Config{}, []Route{{Key: 1}}, l) },
		"empty range":          func() (*Server, error) { return New(Config{}, []Route{{Key: 1, Min: 2, Max: 1, Handle: echo}}, l) },
		"no listener":          func() (*Server, error) { return New(Config{}, []Route{echoRoute()}, nil) },
		"nameless listener":    func() (*Server, error) { return New(Config{}, []Route{echoRoute()}, []Listener{{Listener: l[0]}}) },
	} {
		if _, err := try(); err == nil {
			t.Errorf("New accepted %s", name)
		}
	}
}

// The server closes idle connections and those whose frames arrive too slowly. Active connections
// and the broker's own stay open.
func TestSweep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, self := inproc.Listen("client"), inproc.Listen("self")
		bulk := Route{Key: protocol.Produce, Max: 8, Handle: echo}
		srv, err := New(Config{MaxIdle: 10 * time.Minute}, []Route{echoRoute(), bulk}, []Listener{
			{Listener: client, Name: "PLAINTEXT"}, {Listener: self, Name: "PLAINTEXT", Internal: true}})
		if err != nil {
			t.Fatal(err)
		}
		srv.Start(t.Context())
		dial := func(l *inproc.Listener) net.Conn {
			c, err := l.Dial(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return c
		}
		call := func(c net.Conn) {
			go c.Write(frame(protocol.Metadata, 1, 1, "x"))
			expect(t, c, 1, "x")
		}
		active, idle, slow, own := dial(client), dial(client), dial(client), dial(self)
		call(idle)
		call(own)

		half := frame(protocol.Produce, 3, 1, strings.Repeat("x", 20<<10))
		go func() { // a byte each second: never idle
			for len(half) > 0 {
				n := min(len(half), 1)
				if _, err := slow.Write(half[:n]); err != nil {
					return
				}
				half = half[n:]
				time.Sleep(time.Second)
			}
		}()
		time.Sleep(time.Minute)
		call(active)
		if srv.clients.frames.inUse() != 0 {
			t.Error("a frame that arrives too slowly still holds memory after a minute")
		}
		time.Sleep(9*time.Minute + 10*time.Second)
		expectClosed(t, idle)
		call(active)
		call(own)
		slow.SetReadDeadline(time.Time{})
		time.Sleep(3 * time.Hour)
		expectClosed(t, slow)
		call(own)
		if err := srv.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, c := range []net.Conn{active, idle, slow, own} {
			c.Close()
		}
	})
}

// onRelease is the owner of a range.
type onRelease func()

func (f onRelease) Release() { f() }

// diskFile is an os.File in the form in which the log returns it.
type diskFile struct{ *os.File }

func (f diskFile) OSFile() *os.File { return f.File }

func TestResponsesWithFileRanges(t *testing.T) {
	content := make([]byte, 3<<20)
	for i := range content {
		content[i] = byte(i * 7 >> 3)
	}
	path := filepath.Join(t.TempDir(), "log")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var memory io.ReaderAt = strings.NewReader(string(content))
	ranges := []struct{ off, n int }{{0, 10}, {5, sendfileThreshold - 1}, {100, sendfileThreshold}, {1000, 2 << 20}, {7, 300 << 10}, {3<<20 - 1, 1}}
	onEach(t, func(t *testing.T, network string) {
		released := make(chan struct{}, 100)
		h := start(t, network, Config{}, Listener{}, Route{Key: protocol.Fetch, Max: 4, Handle: func(_ context.Context, r *Request) error {
			src := memory
			if string(r.Body) == "disk" {
				src = diskFile{f}
			}
			p := r.NewResponse()
			for _, rg := range ranges {
				p.Buf = append(p.Buf, '<')
				if err := p.AppendRange(Range{File: src, Offset: int64(rg.off), Len: rg.n, Owner: onRelease(func() { released <- struct{}{} })}); err != nil {
					t.Error(err)
				}
				p.Buf = append(p.Buf, '>')
			}
			r.Send(p)
			return nil
		}})
		want := ""
		for _, rg := range ranges {
			want += "<" + string(content[rg.off:rg.off+rg.n]) + ">"
		}
		c := h.dial()
		for i, src := range []string{"disk", "memory"} {
			write(t, c, frame(protocol.Fetch, 4, int32(i), src))
			expect(t, c, int32(i), want)
			for range ranges {
				<-released
			}
		}
	})
}

// If a file has become shorter, the connection is closed. Otherwise all later responses would be
// shifted.
func TestTruncatedFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	if err := os.WriteFile(path, make([]byte, 100<<10), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	onEach(t, func(t *testing.T, network string) {
		h := start(t, network, Config{}, Listener{}, Route{Key: protocol.Fetch, Max: 4, Handle: func(_ context.Context, r *Request) error {
			p := r.NewResponse()
			before := len(p.Buf)
			if err := p.AppendRange(Range{File: f, Offset: 100<<10 - 5, Len: 10}); err == nil || len(p.Buf) != before {
				t.Errorf("a read behind the end of the file: error %v and %d bytes, want an error and none", err, len(p.Buf)-before)
			}
			if err := p.AppendRange(Range{File: diskFile{f}, Len: 101 << 10}); err != nil {
				t.Error(err)
			}
			r.Send(p)
			return nil
		}})
		c := h.dial()
		write(t, c, frame(protocol.Fetch, 4, 1, ""))
		c.SetReadDeadline(time.Now().Add(testWait))
		if _, err := protocol.ReadFrame(c, 1<<20, nil); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("the read of an incomplete response ended with %v, want io.ErrUnexpectedEOF", err)
		}
	})
}

func TestTruncateResponse(t *testing.T) {
	p := newResponse(new(bufferPool))
	p.Buf = append(p.Buf, "keep"...)
	mark := len(p.Buf)
	p.Buf = append(p.Buf, "drop"...)
	released := false
	if err := p.AppendRange(Range{File: strings.NewReader(""), Len: sendfileThreshold, Owner: onRelease(func() { released = true })}); err != nil {
		t.Fatal(err)
	}
	p.TruncateTo(mark)
	if !released || p.Size() != int64(mark) || string(p.Buf[4:]) != "keep" {
		t.Errorf("after Truncate: range released %v, size %d, content %q; want true, %d and keep", released, p.Size(), p.Buf[4:], mark)
	}
}

// A client that does not read its responses does not prevent a clean stop.
func TestDrainDoesNotWaitForUnreadResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, "pipe", Config{}, Listener{}, echoRoute())
		c := h.dial()
		write(t, c, frame(protocol.Metadata, 1, 1, "never read"))
		synctest.Wait()
		ctx, cancel := context.WithTimeout(context.Background(), maxDrainWrite+time.Second)
		defer cancel()
		if err := h.srv.Drain(ctx); err != nil {
			t.Error(err)
		}
	})
}

// drainDuring drains a server while one request is in this handler, and returns the error of the drain.
func drainDuring(t *testing.T, handle Handler) error {
	h := start(t, "pipe", Config{}, Listener{}, Route{Key: protocol.Metadata, Max: 8, Handle: handle})
	write(t, h.dial(), frame(protocol.Metadata, 1, 1, "x"))
	synctest.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), maxDrainWrite+time.Second)
	defer cancel()
	return h.srv.Drain(ctx)
}

// A request may wait for something that cannot happen, such as a write with too few replicas. It must not hold up the drain.
func TestDrainEndsWaitingHandlers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		waits := func(ctx context.Context, _ *Request) error {
			<-ctx.Done()
			return ctx.Err()
		}
		if err := drainDuring(t, waits); err != nil {
			t.Error(err)
		}
	})
}

func TestFailedDrainNamesTheClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		released := make(chan struct{})
		defer close(released)
		hangs := func(ctx context.Context, _ *Request) error {
			<-released
			return ctx.Err()
		}
		if err := drainDuring(t, hangs); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), `client "c" at `) {
			t.Errorf("the drain returns %v", err)
		}
	})
}
