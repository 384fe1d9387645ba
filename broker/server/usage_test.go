package server

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/quota"
)

// quotas returns the quota of the user that all clients in these tests are.
func quotas(t *testing.T, property, value string) *quota.Clients {
	t.Helper()
	q := quota.NewClients(quota.Config{})
	if err := q.Set(quota.Entity{User: quota.Named("ANONYMOUS")}, map[string]string{property: value}); err != nil {
		t.Fatal(err)
	}
	return q
}

// throttledResponse appends a response with a throttle time only.
func throttledResponse(p *Response) *Response {
	p.ThrottleAt = len(p.Buf)
	p.Buf = append(p.Buf, 0, 0, 0, 0)
	return p
}

// throttleTime reads the response of throttledResponse.
func throttleTime(t *testing.T, c net.Conn) time.Duration {
	t.Helper()
	_, body := read(t, c)
	return time.Duration(binary.BigEndian.Uint32([]byte(body))) * time.Millisecond
}

// A client over its quota gets its response at once. Its next request waits, whether the response was sent at
// once, from the queue, or later. Other clients do not wait.
func TestThrottle(t *testing.T) {
	const pause = 60 * time.Millisecond
	handlers := map[string]func(context.Context, *Request) error{
		"send": func(_ context.Context, r *Request) error {
			r.Throttle(pause)
			r.Send(throttledResponse(r.NewResponse()))
			return nil
		},
		"queue": func(_ context.Context, r *Request) error {
			r.Throttle(pause)
			r.Queue(throttledResponse(r.NewResponse())).Release()
			return nil
		},
		"delay": func(_ context.Context, r *Request) error {
			l := r.Delay(func() {})
			go func() {
				l.Throttle(pause)
				l.Send(throttledResponse(l.NewResponse()))
			}()
			return nil
		},
	}
	for name, handler := range handlers {
		t.Run(name, func(t *testing.T) {
			h := start(t, "tcp", Config{}, Listener{}, Route{Key: protocol.Produce, Max: 4, Overlap: name != "delay", Handle: handler}, echoRoute())
			c, other := h.dial(), h.dial()
			large := frame(protocol.Produce, 3, 2, strings.Repeat("x", 100<<10))
			begin := time.Now()
			go c.Write(append(frame(protocol.Produce, 3, 1, ""), large...))
			if d := throttleTime(t, c); d != pause {
				t.Errorf("the first response says %v", d)
			}
			write(t, other, frame(protocol.Metadata, 3, 1, "x"))
			expect(t, other, 1, "x")
			throttleTime(t, c)
			if d := time.Since(begin); d < pause {
				t.Errorf("the second request was served %v after the first", d)
			}
		})
	}
}

// Produce with acks=0 has no response, but its client is throttled too.
func TestThrottleWithoutResponse(t *testing.T) {
	const pause = 60 * time.Millisecond
	h := start(t, "tcp", Config{}, Listener{}, echoRoute(), Route{Key: protocol.Produce, Max: 4, Handle: func(_ context.Context, r *Request) error {
		r.Throttle(pause)
		r.NoResponse()
		return nil
	}})
	c := h.dial()
	begin := time.Now()
	write(t, c, append(frame(protocol.Produce, 3, 1, ""), frame(protocol.Metadata, 3, 2, "x")...))
	expect(t, c, 2, "x")
	if d := time.Since(begin); d < pause {
		t.Errorf("the next request was served after %v", d)
	}
}

// aMillisecond is a quota of request time: 0.01 % of a thread over 10 s.
func aMillisecond(t *testing.T) Config {
	return Config{Quotas: quotas(t, "request_percentage", "0.01")}
}

// request_percentage counts the time of handlers without pauses.
func TestRequestTime(t *testing.T) {
	for _, c := range []struct {
		name     string
		listener Listener
		work     func(*Request)
		want     time.Duration
	}{
		{"5 ms of work", Listener{}, func(*Request) { time.Sleep(5 * time.Millisecond) }, time.Second},
		{"50 ms of waiting", Listener{}, func(r *Request) {
			r.Pause()
			time.Sleep(50 * time.Millisecond)
			r.Resume()
		}, 0},
		{"the broker itself", Listener{Internal: true}, func(*Request) { time.Sleep(5 * time.Millisecond) }, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := start(t, "pipe", aMillisecond(t), c.listener, Route{Key: protocol.Metadata, Max: 4, Handle: func(_ context.Context, r *Request) error {
				c.work(r)
				r.Send(throttledResponse(r.NewResponse()))
				return nil
			}})
			client := h.dial()
			write(t, client, frame(protocol.Metadata, 3, 1, ""))
			if d := throttleTime(t, client); d != c.want {
				t.Errorf("%s: throttled for %v, want %v", c.name, d, c.want)
			}
		})
	}
}

// The time to copy responses to the socket counts, too.
func TestTransferTime(t *testing.T) {
	const size = 64 << 20
	file, err := os.CreateTemp(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if err := file.Truncate(size); err != nil {
		t.Fatal(err)
	}
	h := start(t, "tcp", aMillisecond(t), Listener{},
		Route{Key: protocol.Metadata, Max: 4, Handle: func(_ context.Context, r *Request) error {
			r.Send(throttledResponse(r.NewResponse()))
			return nil
		}},
		Route{Key: protocol.Fetch, Max: 4, Handle: func(_ context.Context, r *Request) error {
			p := r.NewResponse()
			if err := p.AppendRange(Range{File: osRange{file}, Len: size}); err != nil {
				return err
			}
			r.Send(p)
			return nil
		}})
	c := h.dial()
	write(t, c, frame(protocol.Fetch, 3, 1, ""))
	if _, err := io.CopyN(io.Discard, c, 8+size); err != nil {
		t.Fatal(err)
	}
	write(t, c, frame(protocol.Metadata, 3, 2, ""))
	if d := throttleTime(t, c); d == 0 {
		t.Error("a response of 64 MiB takes no time")
	}
}

// osRange is a log file that the kernel can send.
type osRange struct{ *os.File }

func (f osRange) OSFile() *os.File { return f.File }

func TestConnectionRates(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for the quota")
	}
	rates := quota.NewConnections(quota.Window{})
	if err := rates.SetAddress(quota.Named("127.0.0.1"), map[string]string{"connection_creation_rate": "1"}); err != nil {
		t.Fatal(err)
	}
	h := start(t, "tcp", Config{ConnectionRates: rates}, Listener{}, echoRoute())
	served := func(c net.Conn) {
		t.Helper()
		write(t, c, frame(protocol.Metadata, 3, 1, "x"))
		expect(t, c, 1, "x")
	}
	for range 10 { // in a window of 10 s
		served(h.dial())
	}
	begin := time.Now()
	refused := h.dial()
	if _, err := io.Copy(&bytes.Buffer{}, refused); err != nil {
		t.Error(err)
	}
	if d := time.Since(begin); d < 900*time.Millisecond {
		t.Errorf("closed after %v", d)
	}
	if err := rates.SetAddress(quota.Named("127.0.0.1"), nil); err != nil {
		t.Fatal(err)
	}
	served(h.dial())

	// A listener over its limit accepts the next connection later, and does not refuse it.
	rates.SetRates(quota.Rates{Total: 1})
	begin = time.Now()
	for range 11 {
		served(h.dial())
	}
	if d := time.Since(begin); d < 900*time.Millisecond {
		t.Errorf("11 connections were accepted in %v", d)
	}
}
