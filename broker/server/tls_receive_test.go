package server

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/gracchus-mq/gracchus/internal/testkit/race"
)

// divertedConn carries a handshake. Afterwards, the test sets where its bytes come from and go to.
type divertedConn struct {
	net.Conn
	read, write func(p []byte) (int, error)
}

func divert(c net.Conn) *divertedConn               { return &divertedConn{c, c.Read, c.Write} }
func (c *divertedConn) Read(p []byte) (int, error)  { return c.read(p) }
func (c *divertedConn) Write(p []byte) (int, error) { return c.write(p) }

// tlsLink is a TLS client and a receiver. The test decides when the client's bytes arrive.
type tlsLink struct {
	client   *tls.Conn
	receiver tlsReceiver
	underWay bytes.Buffer // what the client has written
	arrived  bytes.Buffer // what the socket has
	ended    bool         // nothing more arrives
	reads    int          // of the socket
}

// newTLSLink makes a handshake with a cipher suite of TLS 1.2, or with TLS 1.3 if suite is 0.
func newTLSLink(t *testing.T, suite uint16) *tlsLink {
	t.Helper()
	endpoint := encrypted(t, nil)
	settings := endpoint.Client("localhost")
	if suite != 0 {
		settings.MaxVersion, settings.CipherSuites = tls.VersionTLS12, []uint16{suite}
	}
	a, b := net.Pipe()
	near, far := divert(a), divert(b)
	t.Cleanup(func() { a.Close(); b.Close() })
	server := tls.Server(near, endpoint.Server())
	l := &tlsLink{client: tls.Client(far, settings)}
	done := make(chan error)
	go func() { done <- server.Handshake() }()
	if err := errors.Join(l.client.Handshake(), <-done); err != nil {
		t.Fatal(err)
	}
	l.receiver = tlsReceiver{layer: server, readSocket: l.readSocket}
	near.read, near.write, far.write = l.receiver.supply, io.Discard.Write, l.underWay.Write
	return l
}

func (l *tlsLink) readSocket(_ uintptr, p []byte) (int, error) {
	l.reads++
	if l.arrived.Len() == 0 && !l.ended {
		return 0, syscall.EAGAIN
	}
	return copy(p, l.arrived.Next(len(p))), nil
}

// send lets the client write n random bytes, and returns them.
func (l *tlsLink) send(t *testing.T, n int) []byte {
	t.Helper()
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(n), byte(n >> 8)}).Read(b) // never fails
	if _, err := l.client.Write(b); err != nil {
		t.Fatal(err)
	}
	return b
}

// deliver lets at most n more bytes arrive.
func (l *tlsLink) deliver(n int) { l.arrived.Write(l.underWay.Next(n)) }

// The receiver returns the client's bytes, whatever the sizes of records, packets and buffers are.
func TestReceiverReturnsWhatWasSent(t *testing.T) {
	race.SkipSequential(t)
	suites := []uint16{0, tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA}
	for seed := range 24 {
		random := rand.New(rand.NewPCG(uint64(seed), 0))
		size := func() int {
			return 1 + random.IntN([]int{10, maxRecord, 2 * minBulk, 400 << 10}[random.IntN(4)])
		}
		l := newTLSLink(t, suites[seed%len(suites)])
		var want, got []byte
		for len(want) < 1<<20 {
			want = append(want, l.send(t, size())...)
		}
		if err := l.client.CloseWrite(); err != nil {
			t.Fatal(err)
		}
		for {
			p := make([]byte, size())
			n, err := l.receiver.read(0, p)
			got = append(got, p[:n]...)
			clear(p) // another connection gets the buffer
			if err == syscall.EAGAIN && l.arrived.Len() == 0 && l.underWay.Len() > 0 {
				l.deliver(size())
				continue
			}
			if err != nil {
				t.Fatalf("seed %d: error %v after %d of %d bytes", seed, err, len(got), len(want))
			}
			if n == 0 {
				break
			}
		}
		if !bytes.Equal(got, want) {
			t.Fatalf("seed %d: the %d received bytes differ from the %d sent ones", seed, len(got), len(want))
		}
	}
}

func TestReceiverReadsLargeFramesInBulk(t *testing.T) {
	l := newTLSLink(t, 0)
	want := l.send(t, 64*maxPlaintext)
	l.deliver(l.underWay.Len())
	got := make([]byte, len(want))
	if n, err := l.receiver.read(0, got); err != nil || !bytes.Equal(got[:n], want) {
		t.Fatalf("read %d bytes with error %v, want the %d sent ones", n, err, len(want))
	}
	if l.reads > 4 {
		t.Errorf("64 records took %d reads of the socket, want at most 4", l.reads)
	}
}

// The receiver returns the records before a damaged one, and then only errors.
func TestReceiverStopsAtDamage(t *testing.T) {
	for reason, damage := range map[string]func(stream *bytes.Buffer, at int){
		"bad record MAC": func(stream *bytes.Buffer, at int) { stream.Bytes()[at] ^= 1 },
		"unexpected EOF": (*bytes.Buffer).Truncate,
	} {
		t.Run(reason, func(t *testing.T) {
			l := newTLSLink(t, 0)
			want := l.send(t, 10*maxPlaintext)
			at := l.underWay.Len() + 100
			l.send(t, 10*maxPlaintext)
			damage(&l.underWay, at)
			l.deliver(l.underWay.Len())
			l.ended = true
			got := make([]byte, 1<<20)
			if n, err := l.receiver.read(0, got); err != nil || !bytes.Equal(got[:n], want) {
				t.Fatalf("read %d bytes with error %v, want the %d before the damage", n, err, len(want))
			}
			for range 2 {
				if n, err := l.receiver.read(0, got); n != 0 || err == nil || !strings.Contains(err.Error(), reason) {
					t.Fatalf("read %d bytes with error %v, want only the error %q", n, err, reason)
				}
			}
		})
	}
}
