package server

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/tlsconf"
	"github.com/gracchus-mq/gracchus/security/tlsconf/tlsconftest"
)

// encrypted returns a TLS configuration with new certificates. change may change its settings.
func encrypted(t testing.TB, change func(*config.TLS)) *tlsconf.Endpoint {
	t.Helper()
	ca := tlsconftest.NewCA(t, "CA")
	settings := config.TLS{
		KeyStore: ca.Issue(t, "broker", nil), TrustStore: ca.TrustStore(),
		MinVersion: tls.VersionTLS12, MaxVersion: tls.VersionTLS13, CheckHostname: true,
	}
	if change != nil {
		change(&settings)
	}
	endpoint, err := tlsconf.New(settings, false)
	if err != nil {
		t.Fatal(err)
	}
	return endpoint
}

func TestPrincipalOfCertificate(t *testing.T) {
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		for auth, want := range map[string]string{"none": "User:ANONYMOUS", "requested": "User:CN=broker", "required": "User:CN=broker"} {
			h := start(t, "tls", Config{}, Listener{Protocol: "SSL", TLS: encrypted(t, func(s *config.TLS) {
				s.ClientAuth, s.MinVersion, s.MaxVersion = auth, version, version
			})}, whoRoute())
			c := h.dial()
			write(t, c, frame(protocol.Metadata, 1, 1, ""))
			expect(t, c, 1, want)
		}
	}
}

// refusesPlainly is the connection of a client that refuses the server's certificate without
// encryption, as OpenSSL does.
type refusesPlainly struct{ net.Conn }

func (c refusesPlainly) Write(record []byte) (int, error) {
	if record[0] != recordTypeHandshake { // the encrypted alert
		_, err := c.Conn.Write([]byte{21, 3, 3, 0, 2, 2, 48})
		return len(record), err
	}
	return c.Conn.Write(record)
}

// A client whose handshake fails learns why, and so does the log, in one line.
func TestFailedHandshakes(t *testing.T) {
	other := tlsconftest.NewCA(t, "other")
	required := func(s *config.TLS) { s.ClientAuth = "required" }
	for _, c := range []struct {
		name    string
		server  func(*config.TLS)
		client  func(*tls.Config)
		learns  string
		logged  []string
		plainly []byte
		openSSL bool
	}{
		{name: "no certificate", server: required, client: func(c *tls.Config) { c.Certificates, c.GetClientCertificate = nil, nil }, learns: "certificate", logged: []string{"didn't provide a certificate"}},
		{name: "certificate of another CA", server: func(s *config.TLS) {
			s.ClientAuth, s.TrustStore = "required", other.TrustStore()
		}, client: func(c *tls.Config) {
			presented := c.Certificates[0]
			c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &presented, nil }
			c.VerifyConnection = nil
		}, learns: "bad certificate", logged: []string{"CN=broker", "unknown authority"}},
		{name: "client does not trust the broker", client: func(c *tls.Config) {
			c.VerifyConnection = func(tls.ConnectionState) error { return errors.New("no trust") }
		}, learns: "no trust", logged: []string{"does not accept the broker's certificate", "trust store"}},
		{name: "client with OpenSSL does not trust the broker", openSSL: true, client: func(c *tls.Config) {
			c.VerifyConnection = func(tls.ConnectionState) error { return errors.New("no trust") }
		}, learns: "no trust", logged: []string{"probably does not accept the broker's certificate", "trust store"}},
		{name: "no common version", server: func(s *config.TLS) { s.MinVersion = tls.VersionTLS13 }, client: func(c *tls.Config) { c.MinVersion, c.MaxVersion = tls.VersionTLS12, tls.VersionTLS12 },
			learns: "protocol version", logged: []string{"unsupported versions"}},
		{name: "no TLS", plainly: frame(protocol.ApiVersions, 0, 1, ""), logged: []string{"does not use TLS", "security.protocol to SSL"}},
		{name: "no rule for the subject", server: func(s *config.TLS) { s.ClientAuth, s.MappingRules = "required", "RULE:CN=x/x/" }, logged: []string{"ssl.principal.mapping.rules", "CN=broker"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			endpoint := encrypted(t, c.server)
			h := start(t, "tcp", Config{}, Listener{Protocol: "SSL", TLS: endpoint}, echoRoute())
			plain := h.dial()
			if c.plainly != nil {
				write(t, plain, c.plainly)
				expectClosed(t, plain)
			} else {
				settings := endpoint.Client("localhost")
				if c.client != nil {
					c.client(settings)
				}
				socket := plain
				if c.openSSL {
					socket = refusesPlainly{plain}
				}
				conn := tls.Client(socket, settings)
				conn.SetDeadline(time.Now().Add(testWait))
				// With TLS 1.3, the client learns with its first read that the server refuses it.
				_, err := conn.Write(frame(protocol.Metadata, 1, 1, "x"))
				if err == nil {
					_, err = conn.Read(make([]byte, 1))
				}
				if err == nil || !strings.Contains(err.Error(), c.learns) {
					t.Errorf("the client learns %v, want …%s…", err, c.learns)
				}
				plain.Close()
			}
			patiently.Until(t, "the server logs a line", func() bool { return h.logs.String() != "" })
			h.expectOneLine(append(c.logged, "TLS handshake failed")...)
		})
	}
}

// awaitConnections waits until the first listener has accepted so many connections, and at most maxOpen
// are still open.
func (h *harness) awaitConnections(accepted int64, maxOpen int) {
	h.t.Helper()
	listener := h.srv.allListeners()[0].Name
	settled := func() bool {
		open, all := h.srv.conns.counts()
		return all[listener] == accepted && open[listener] <= maxOpen
	}
	patiently.Until(h.t, fmt.Sprintf("at most %d of %d accepted connections are open", maxOpen, accepted), settled)
}

// A client that connects and says nothing, like the health check of a load balancer, is not worth a
// log line.
func TestSilentClientsAreNotLogged(t *testing.T) {
	h := start(t, "tcp", Config{}, Listener{Protocol: "SSL", TLS: encrypted(t, nil)}, echoRoute())
	c := h.dial()
	c.Close()
	h.awaitConnections(1, 0)
	h.stop()
	if said := h.logs.String(); said != "" {
		t.Errorf("logged %q", said)
	}
}

// clientHello returns the first message of a TLS client.
func clientHello(t *testing.T, settings *tls.Config) []byte {
	t.Helper()
	near, far := net.Pipe()
	go func() {
		_ = tls.Client(far, settings).Handshake()
		far.Close()
	}()
	b := make([]byte, 8<<10)
	n, err := near.Read(b)
	if err != nil {
		t.Fatal(err)
	}
	near.Close()
	return b[:n]
}

// Clients that stop in the middle of their handshakes neither disturb others nor stay for long.
func TestHalfOpenHandshakes(t *testing.T) {
	endpoint := encrypted(t, nil)
	h := start(t, "tcp", Config{}, Listener{Protocol: "SSL", TLS: endpoint}, echoRoute())
	hello := clientHello(t, endpoint.Client("localhost"))
	const most = 20
	h.srv.clientHandshakes.mu.Lock()
	h.srv.clientHandshakes.limit = most
	h.srv.clientHandshakes.mu.Unlock()
	for i := range 3 * most {
		write(t, h.dial(), hello[:len(hello)-i%2]) // half of them lack a byte
	}
	// The limit is so low that the rest of this crowd could still push out a good client.
	h.awaitConnections(3*most, most)
	good := tls.Client(h.dial(), endpoint.Client("localhost"))
	write(t, good, frame(protocol.Metadata, 1, 1, "x"))
	expect(t, good, 1, "x")
	patiently.Until(t, "one connection works, and no more than the limit wait", func() bool { return len(h.srv.conns.all()) <= most+1 })
	write(t, good, frame(protocol.Metadata, 1, 2, "y"))
	expect(t, good, 2, "y")
}

// Clients that do not read the server's certificate do not keep a processor from others.
func TestUnreadHandshakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		endpoint := encrypted(t, nil)
		h := start(t, "pipe", Config{}, Listener{Protocol: "SSL", TLS: endpoint}, echoRoute())
		hello := clientHello(t, endpoint.Client("localhost"))
		for range h.srv.clientHandshakes.slots.Size() {
			write(t, h.dial(), hello)
		}
		begin := time.Now()
		good := tls.Client(h.dial(), endpoint.Client("localhost"))
		write(t, good, frame(protocol.Metadata, 1, 1, "x"))
		expect(t, good, 1, "x")
		if waited := time.Since(begin); waited > time.Second {
			t.Errorf("another client waited for %v", waited)
		}
		good.Close()
	})
}

func TestHandshakesHaveATimeLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		endpoint := encrypted(t, nil) // here, because the clock of the bubble is another
		h := start(t, "pipe", Config{}, Listener{Protocol: "SSL", TLS: endpoint}, echoRoute())
		silent, slow, good := h.dial(), h.dial(), tls.Client(h.dial(), endpoint.Client("localhost"))
		time.Sleep(time.Second)
		write(t, slow, []byte{recordTypeHandshake, 3, 1})
		write(t, good, frame(protocol.Metadata, 1, 1, "x"))
		expect(t, good, 1, "x")
		time.Sleep(handshakeTimeout + sweepEvery + time.Second)
		expectClosed(t, silent)
		expectClosed(t, slow)
		write(t, good, frame(protocol.Metadata, 1, 2, "y"))
		expect(t, good, 2, "y")
		good.Close()
		h.expectOneLine("TLS handshake failed", "took too long")
	})
}

// Existing connections go on after a renewal, and new ones get the new certificate.
func TestRenewal(t *testing.T) {
	ca := tlsconftest.NewCA(t, "CA")
	settings := config.TLS{KeyStore: ca.Issue(t, "broker", nil), TrustStore: ca.TrustStore(), MinVersion: tls.VersionTLS12, MaxVersion: tls.VersionTLS13}
	endpoint, err := tlsconf.New(settings, true)
	if err != nil {
		t.Fatal(err)
	}
	h := start(t, "tls", Config{}, Listener{Protocol: "SSL", TLS: endpoint}, echoRoute())
	serial := func(c net.Conn) string {
		return c.(*tls.Conn).ConnectionState().PeerCertificates[0].SerialNumber.String()
	}
	before := h.dial()
	settings.KeyStore = ca.Issue(t, "broker", func(c *x509.Certificate) { c.DNSNames = append(c.DNSNames, "more.example") })
	if changed, err := endpoint.Reload(settings); !changed || err != nil {
		t.Fatalf("changed %v, %v", changed, err)
	}
	after := h.dial()
	if serial(before) == serial(after) {
		t.Error("a new connection has the old certificate")
	}
	for _, c := range []net.Conn{before, after} {
		write(t, c, frame(protocol.Metadata, 1, 1, "x"))
		expect(t, c, 1, "x")
	}
}

// BenchmarkTLS measures requests and responses over loopback with TLS. BenchmarkRequest and
// BenchmarkFetchSend measure the same without.
func BenchmarkTLS(b *testing.B) {
	f, err := os.Create(filepath.Join(b.TempDir(), "log"))
	if err != nil {
		b.Fatal(err)
	}
	defer f.Close()
	const size = 1 << 20
	if err := f.Truncate(size); err != nil {
		b.Fatal(err)
	}
	fetch := Route{Key: protocol.Fetch, Max: 4, Handle: func(_ context.Context, r *Request) error {
		p := r.NewResponse()
		if err := p.AppendRange(Range{File: diskFile{f}, Len: size}); err != nil {
			return err
		}
		r.Send(p)
		return nil
	}}
	for _, c := range []struct {
		name              string
		route             Route
		request, response int
	}{
		{"small", Route{Key: protocol.Produce, Max: 8, Handle: sink}, 100, 4},
		{"produce 1 MiB", Route{Key: protocol.Produce, Max: 8, Handle: sink}, size, 4},
		{"fetch 1 MiB", fetch, 0, size},
	} {
		b.Run(c.name, func(b *testing.B) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				b.Fatal(err)
			}
			endpoint := encrypted(b, nil)
			srv, err := New(Config{}, []Route{c.route}, []Listener{{Listener: l, Name: "SSL", Protocol: "SSL", TLS: endpoint}})
			if err != nil {
				b.Fatal(err)
			}
			_ = srv.Start(b.Context())
			defer srv.Stop(context.Background())
			conn, err := tls.Dial("tcp", l.Addr().String(), endpoint.Client("localhost"))
			if err != nil {
				b.Fatal(err)
			}
			defer conn.Close()
			request, response := frame(c.route.Key, 3, 1, strings.Repeat("x", c.request)), make([]byte, 8+c.response)
			b.SetBytes(int64(c.request + c.response))
			b.ReportAllocs()
			for b.Loop() {
				ask(b, conn, request, response)
			}
		})
	}
}
