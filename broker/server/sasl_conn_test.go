package server

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/sasl"
	"github.com/gracchus-mq/gracchus/security/tlsconf"
)

// whoRoute responds with the principal of the client.
func whoRoute() Route {
	return Route{Key: protocol.Metadata, Max: 4, Handle: func(_ context.Context, r *Request) error {
		p := r.NewResponse()
		p.Buf = append(p.Buf, r.Principal.String()...)
		r.Send(p)
		return nil
	}}
}

func versionsRoute() Route {
	return Route{Key: protocol.ApiVersions, Max: 3, AnyVersion: true, Handle: func(_ context.Context, r *Request) error {
		resp := kmsg.NewPtrApiVersionsResponse()
		if r.Header.Version > 3 {
			resp.ErrorCode = 35
		}
		r.RespondVersion(resp, 0)
		return nil
	}}
}

// responseOf reads the response to a request of authRequest.
func responseOf[R kmsg.Response](t *testing.T, c net.Conn, version int16, resp R) R {
	t.Helper()
	resp.SetVersion(version)
	if _, body := read(t, c); resp.ReadFrom([]byte(body)) != nil {
		t.Fatalf("got %q", body)
	}
	return resp
}

func authenticateAlice(t *testing.T, c net.Conn) {
	t.Helper()
	write(t, c, sized(shakeHands(1, "PLAIN")))
	if got := responseOf(t, c, 1, kmsg.NewPtrSASLHandshakeResponse()); got.ErrorCode != 0 {
		t.Fatalf("handshake: %+v", got)
	}
	write(t, c, sized(authenticate(1, "\x00alice\x00alice1")))
	if got := responseOf(t, c, 1, kmsg.NewPtrSASLAuthenticateResponse()); got.ErrorCode != 0 {
		t.Fatalf("authenticate: %+v", got)
	}
}

func plainMechanisms() fakeMechanisms { return fakeMechanisms{names: []string{"PLAIN"}} }

func TestRequestsAfterAuthentication(t *testing.T) {
	onEach(t, func(t *testing.T, network string) {
		h := start(t, network, Config{}, Listener{SASL: plainMechanisms()}, whoRoute(), versionsRoute())
		c := h.dial()
		write(t, c, sized(askVersions(99)))
		expect(t, c, 7, "\x00\x23\x00\x00\x00\x00")
		write(t, c, sized(askVersions(0)))
		expect(t, c, 7, "\x00\x00\x00\x00\x00\x00")
		authenticateAlice(t, c)
		write(t, c, frame(protocol.Metadata, 1, 1, ""))
		expect(t, c, 1, "User:alice")

		old := h.dial() // sends its token as a packet of its own
		write(t, old, sized(shakeHands(0, "PLAIN")))
		responseOf(t, old, 0, kmsg.NewPtrSASLHandshakeResponse())
		write(t, old, sized([]byte("\x00bob\x00bob1")))
		var size [4]byte
		if _, err := old.Read(size[:]); err != nil || size != [4]byte{} {
			t.Fatalf("got %v, %v, want an empty packet", size, err)
		}
		write(t, old, frame(protocol.Metadata, 1, 1, ""))
		expect(t, old, 1, "User:bob")
	})
}

func TestNoRequestsBeforeAuthentication(t *testing.T) {
	for name, c := range map[string]struct {
		send  []byte
		words string
	}{
		"request":     {frame(protocol.Metadata, 1, 1, ""), "Metadata before it is authenticated"},
		"large":       {binary.BigEndian.AppendUint32(nil, 20_001), "a packet of 20001 bytes is over the limit of 20000"},
		"negative":    {binary.BigEndian.AppendUint32(nil, 1<<31), "a packet of 2147483648 bytes is over the limit"},
		"TLS":         {[]byte("\x16\x03\x01\x01\x38\x01\x00\x01\x34"), "the client uses TLS, but the listener does not"},
		"no protocol": {[]byte("\x00\x00\x00\x10GET / HTTP/1.1\r\n"), "probably does not use SASL"},
	} {
		t.Run(name, func(t *testing.T) {
			h := start(t, "tcp", Config{}, Listener{SASL: plainMechanisms()}, whoRoute())
			nc := h.dial()
			write(t, nc, c.send)
			expectClosed(t, nc)
			h.expectOneLine("authentication failed", "client=127.0.0.1:", "listener=PLAINTEXT", c.words)
		})
	}
}

func TestFailedAuthentication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, "pipe", Config{FailedAuthDelay: 3 * time.Second}, Listener{SASL: plainMechanisms()}, whoRoute())
		c := h.dial()
		write(t, c, sized(shakeHands(1, "PLAIN")))
		responseOf(t, c, 1, kmsg.NewPtrSASLHandshakeResponse())
		begin := time.Now()
		write(t, c, sized(authenticate(1, "\x00alice\x00verysecret")))
		got := responseOf(t, c, 1, kmsg.NewPtrSASLAuthenticateResponse())
		if waited := time.Since(begin); waited != 3*time.Second || got.ErrorCode != 58 || *got.ErrorMessage != "Authentication failed: Invalid username or password" {
			t.Errorf("after %v: %+v", waited, got)
		}
		expectClosed(t, c)
		h.expectOneLine("authentication failed", "mechanism=PLAIN", "user=alice", `reason="Authentication failed: Invalid username or password"`)
		if strings.Contains(h.logs.String(), "verysecret") {
			t.Error("the log has the password")
		}
	})
}

// A client that does not finish its authentication is closed after a while. One that is authenticated is not.
func TestUnfinishedAuthentication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, "pipe", Config{}, Listener{SASL: plainMechanisms()}, whoRoute())
		slow, done := h.dial(), h.dial()
		authenticateAlice(t, done)
		begin := time.Now()
		time.Sleep(time.Second)
		write(t, slow, sized(shakeHands(1, "PLAIN")))
		responseOf(t, slow, 1, kmsg.NewPtrSASLHandshakeResponse())
		expectClosed(t, slow)
		if waited := time.Since(begin); waited < handshakeTimeout || waited > handshakeTimeout+2*sweepEvery {
			t.Errorf("closed after %v, want %v", waited, handshakeTimeout)
		}
		write(t, done, frame(protocol.Metadata, 1, 1, ""))
		expect(t, done, 1, "User:alice")
		h.expectOneLine("authentication took too long")
	})
}

// A server that stops does not wait for the delay of a failed authentication, nor for clients that authenticate.
func TestStopDuringAuthentication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, "pipe", Config{FailedAuthDelay: time.Hour}, Listener{SASL: plainMechanisms()}, whoRoute())
		slow, wrong := h.dial(), h.dial()
		write(t, slow, sized(shakeHands(1, "PLAIN"))[:5])
		write(t, wrong, sized(shakeHands(1, "X")))
		go io.Copy(io.Discard, wrong)
		synctest.Wait()
		begin := time.Now()
		if err := h.srv.Drain(t.Context()); err != nil || time.Since(begin) != 0 {
			t.Errorf("drained after %v: %v", time.Since(begin), err)
		}
	})
}

func TestReauthenticationOnConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mechanisms := plainMechanisms()
		mechanisms.maxSession = 10 * time.Second
		hold, queued := holdRoute()
		h := start(t, "pipe", Config{}, Listener{SASL: mechanisms}, whoRoute(), hold)
		c := h.dial()
		authenticateAlice(t, c)
		time.Sleep(9 * time.Second)

		// Authentication begins when the responses to earlier requests have been sent.
		write(t, c, append(frame(protocol.Produce, 3, 1, "a"), sized(shakeHands(1, "PLAIN"))...))
		held := <-queued
		synctest.Wait()
		held.Release()
		expect(t, c, 1, "a")
		responseOf(t, c, 1, kmsg.NewPtrSASLHandshakeResponse())
		write(t, c, sized(authenticate(1, "\x00alice\x00alice1")))
		if got := responseOf(t, c, 1, kmsg.NewPtrSASLAuthenticateResponse()); got.ErrorCode != 0 || got.SessionLifetimeMillis != 10_000 {
			t.Fatalf("%+v", got)
		}
		time.Sleep(9 * time.Second)
		write(t, c, frame(protocol.Metadata, 1, 2, ""))
		expect(t, c, 2, "User:alice")

		time.Sleep(2 * time.Second)
		write(t, c, frame(protocol.Metadata, 1, 3, ""))
		expectClosed(t, c)
		h.stop()
		if logs := h.logs.String(); logs != "" {
			t.Errorf("a client that comes too late is nothing to log: %s", logs)
		}
	})
}

// Packets of clients that are not authenticated use no memory of the others.
func TestAuthenticationHasItsOwnMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t, "pipe", Config{}, Listener{SASL: plainMechanisms()}, whoRoute())
		c := h.dial()
		write(t, c, sized(make([]byte, 15_000))[:10_000])
		synctest.Wait()
		if unauthenticated, clients := h.srv.unauthenticated.frames.inUse(), h.srv.clients.frames.inUse(); unauthenticated != 15_000 || clients != 0 {
			t.Errorf("%d bytes of unauthenticated connections and %d of the clients are in use", unauthenticated, clients)
		}
		h.stop()
		if used := h.srv.unauthenticated.frames.inUse(); used != 0 {
			t.Errorf("%d bytes are still in use", used)
		}
	})
}

// mechanismsWith have another server.
type mechanismsWith struct {
	fakeMechanisms
	server sasl.Server
}

func (l mechanismsWith) Begin(string) (sasl.Server, error) { return l.server, nil }

// quotingServer refuses everybody and quotes the token.
type quotingServer struct{ sasl.Server }

func (quotingServer) Step(token []byte) ([]byte, bool, error) {
	return nil, false, fmt.Errorf("%s is nobody", token)
}

// Clients cannot fill the log with long names.
func TestLongReasons(t *testing.T) {
	h := start(t, "tcp", Config{}, Listener{SASL: mechanismsWith{plainMechanisms(), quotingServer{}}}, whoRoute())
	c := h.dial()
	write(t, c, sized(shakeHands(0, "PLAIN")))
	responseOf(t, c, 0, kmsg.NewPtrSASLHandshakeResponse())
	write(t, c, sized([]byte(strings.Repeat("x", 19_000))))
	expectClosed(t, c)
	h.expectOneLine("authentication failed", "reason=xxx")
	if n := len(h.logs.String()); n > 2000 {
		t.Errorf("the log has %d bytes", n)
	}
}

// A panic in SASL or a TLS handshake ends only the connection. Everybody can send such packets.
func TestPanicBeforeAuthentication(t *testing.T) {
	h := start(t, "tcp", Config{}, Listener{SASL: mechanismsWith{plainMechanisms(), struct{ sasl.Server }{}}}, whoRoute())
	c := h.dial()
	write(t, c, sized(shakeHands(1, "PLAIN")))
	responseOf(t, c, 1, kmsg.NewPtrSASLHandshakeResponse())
	write(t, c, sized(authenticate(1, "x")))
	expectClosed(t, c)
	h.expectOneLine("authentication failed", "panic: ", "stack=")

	h = start(t, "tcp", Config{}, Listener{Protocol: "SSL", TLS: &tlsconf.Endpoint{}}, whoRoute()) // lacks its certificates
	c = h.dial()
	write(t, c, []byte{recordTypeHandshake})
	expectClosed(t, c)
	h.expectOneLine("TLS handshake failed", "panic: ", "stack=")
}
