package simnet

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// pair returns the ends of a connection from host a to host b.
type pair struct {
	n        *Network
	a, b     *Process
	near, to net.Conn
}

func connect(t *testing.T, seed uint64) *pair {
	t.Helper()
	n := New(seed)
	p := &pair{n: n, a: n.Process("a"), b: n.Process("b")}
	l, err := p.b.Listen("b:1")
	if err != nil {
		t.Fatal(err)
	}
	if p.near, err = p.a.Dial(t.Context(), "b:1"); err != nil {
		t.Fatal(err)
	}
	if p.to, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	return p
}

func (p *pair) write(t *testing.T, b []byte) {
	t.Helper()
	if _, err := p.near.Write(b); err != nil {
		t.Fatal(err)
	}
}

func inBubble(t *testing.T, name string, f func(t *testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, f) })
}

func TestMessagesTakeTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := connect(t, 1)
		p.n.SetQuality("a", "b", Quality{Delay: time.Second, Jitter: time.Second})
		began := time.Now()
		var want []byte
		for i := range byte(100) {
			p.write(t, []byte{i, i})
			want = append(want, i, i)
		}
		p.near.Close()
		got, err := io.ReadAll(p.to)
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("got %x, error %v; want %x", got, err, want)
		}
		if took := time.Since(began); took < time.Second || took > 2*time.Second {
			t.Errorf("the message took %v, want 1s to 2s", took)
		}
		if _, err := p.to.Write([]byte("x")); !errors.Is(err, syscall.EPIPE) {
			t.Errorf("write to a connection that the other end has closed: error %v, want EPIPE", err)
		}
	})
}

func TestDeadlines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := connect(t, 1)
		p.to.SetReadDeadline(time.Now().Add(time.Minute))
		time.AfterFunc(time.Second, func() { p.to.SetReadDeadline(time.Now().Add(time.Second)) })
		began := time.Now()
		if _, err := p.to.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Error(err)
		}
		if took := time.Since(began); took != 2*time.Second {
			t.Errorf("the read ended after %v, want 2s", took)
		}
	})
}

// Bytes that are on their way when a link is cut arrive after it is mended. The other direction
// works.
func TestCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := connect(t, 1)
		p.n.Cut("a", "b")
		p.write(t, []byte("late"))
		p.to.Write([]byte("now"))
		b := make([]byte, 10)
		if n, err := p.near.Read(b); string(b[:n]) != "now" {
			t.Errorf("got %q, error %v; want now", b[:n], err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for _, from := range []*Process{p.a, p.b} {
			from.Listen("x:" + from.host)
			to := map[*Process]string{p.a: "b:1", p.b: "x:a"}[from]
			if _, err := from.Dial(ctx, to); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("dial %s: error %v, want the context's deadline", to, err)
			}
		}
		time.AfterFunc(time.Minute, func() { p.n.Mend("a", "b") })
		began := time.Now()
		if n, err := p.to.Read(b); string(b[:n]) != "late" || time.Since(began) < time.Minute {
			t.Errorf("got %q after %v, error %v; want late after a minute", b[:n], time.Since(began), err)
		}
	})
}

// If a connection breaks, a part of the bytes sent arrives, from their beginning. Then both ends
// get an error.
func TestBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := connect(t, 1)
		p.n.Block("b", "a")
		p.write(t, []byte("x"))
		if _, err := p.to.Read(make([]byte, 1)); err != nil {
			t.Errorf("a connection of the other machine has the error %v", err)
		}
		if _, err := p.a.Dial(t.Context(), "b:1"); err != nil {
			t.Errorf("the other machine cannot connect: %v", err)
		}
		p.n.Block("a", "b")
		for _, c := range []net.Conn{p.near, p.to} {
			if _, err := c.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("a blocked connection has the error %v, want a reset", err)
			}
		}
		began := time.Now()
		time.AfterFunc(time.Minute, func() { p.n.Unblock("a", "b") })
		if _, err := p.a.Dial(t.Context(), "b:1"); err != nil || time.Since(began) < time.Minute {
			t.Errorf("a dial ends after %v with the error %v, want a connection after a minute", time.Since(began), err)
		}
	})
}

func TestReject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := connect(t, 1)
		p.n.Reject("a", "b")
		if _, err := p.a.Dial(t.Context(), "b:1"); !errors.Is(err, ErrRejected) {
			t.Errorf("a dial has the error %v, want %v", err, ErrRejected)
		}
		p.write(t, []byte("x"))
		if _, err := p.to.Read(make([]byte, 1)); err != nil {
			t.Errorf("an existing connection has the error %v", err)
		}
		p.n.Admit("a", "b")
		if _, err := p.a.Dial(t.Context(), "b:1"); err != nil {
			t.Error(err)
		}
	})
}

func TestTear(t *testing.T) {
	tear := map[string]func(p *pair){
		"by hand": func(p *pair) { p.near.Write(make([]byte, 100)); p.n.Tear("a", "b") },
		"by a bad link": func(p *pair) {
			p.n.SetQuality("a", "b", Quality{Tears: 1})
			p.near.Write(make([]byte, 100))
		},
	}
	for name, how := range tear {
		inBubble(t, name, func(t *testing.T) {
			lengths := map[int]bool{}
			for seed := range uint64(50) {
				p := connect(t, seed)
				how(p)
				got, err := io.ReadAll(p.to)
				if !errors.Is(err, syscall.ECONNRESET) || len(got) > 100 {
					t.Errorf("got %d bytes, error %v; want at most 100 and ECONNRESET", len(got), err)
				}
				if _, err := io.ReadAll(p.near); !errors.Is(err, syscall.ECONNRESET) {
					t.Errorf("read at the other end: error %v, want ECONNRESET", err)
				}
				lengths[len(got)] = true
			}
			if len(lengths) < 20 {
				t.Errorf("%d different lengths, want at least 20", len(lengths))
			}
		})
	}
}

// A killed process cannot send any more. Bytes that it sent before arrive, and then the end.
func TestKill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := connect(t, 1)
		p.write(t, []byte("before"))
		p.a.Kill()
		if _, err := p.near.Write([]byte("after")); err == nil {
			t.Error("a killed process could write")
		}
		if _, err := p.a.Dial(t.Context(), "b:1"); err == nil {
			t.Error("a killed process could dial")
		}
		if _, err := p.a.Listen("a:1"); err == nil {
			t.Error("a killed process could listen")
		}
		got, err := io.ReadAll(p.to)
		if string(got) != "before" || !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("got %q, error %v; want before and ECONNRESET", got, err)
		}
		p.b.Kill()
		if _, err := p.n.Process("a").Dial(t.Context(), "b:1"); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("dial to a killed process: error %v, want ECONNREFUSED", err)
		}
	})
}

// After a power loss, the other ends get no error until the host is on again and they send
// something.
func TestPowerOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := connect(t, 1)
		p.b.PowerOff()
		p.near.SetReadDeadline(time.Now().Add(time.Hour))
		if _, err := p.near.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("read from a machine without power: error %v, want the deadline", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := p.a.Dial(ctx, "b:1"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("dial to a machine without power: error %v, want the context's deadline", err)
		}
		p.n.Process("b")
		p.near.SetReadDeadline(time.Now().Add(time.Hour))
		if _, err := p.near.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("read after the machine is back, before anything was sent: error %v, want the deadline", err)
		}
		p.near.SetReadDeadline(time.Time{})
		p.write(t, []byte("hello?"))
		if _, err := p.near.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("read after the machine has seen data of an unknown connection: error %v, want ECONNRESET", err)
		}
	})
}

// With the same seed, the same happens to the same connection.
func TestSeedDecides(t *testing.T) {
	arrivals := func(seed uint64) (at []time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			p := connect(t, seed)
			began := time.Now()
			for range 10 {
				p.write(t, []byte{1})
				p.to.Read(make([]byte, 1))
				at = append(at, time.Since(began))
			}
		})
		return at
	}
	if a, b := arrivals(1), arrivals(1); !slices.Equal(a, b) {
		t.Errorf("one seed gave %v and %v, want the same twice", a, b)
	}
	if a, b := arrivals(1), arrivals(2); slices.Equal(a, b) {
		t.Errorf("two seeds gave the same: %v", a)
	}
}

func TestCutHoldsUpALinkWithoutDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := connect(t, 1)
		p.n.SetQuality("a", "b", Quality{})
		p.write(t, []byte("before"))
		p.n.Cut("a", "b")
		p.write(t, []byte(", after"))
		if err := p.to.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(p.to); string(got) != "before" || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("got %q and %v, want only the message before the cut", got, err)
		}
	})
}
