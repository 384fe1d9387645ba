package server

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/protocoltest"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/security/quota"
)

var (
	ofClient   = frame(protocol.Metadata, 1, 1, "x")
	ofFollower = frameFrom("broker-2-fetcher-0", protocol.Fetch, 4, 1, "x")
)

// startShared runs a server whose only listener is for brokers and clients.
func startShared(t *testing.T, cfg Config, l Listener) *harness {
	l.InterBroker = true
	cfg.Probe = func(content []byte) []byte { return content }
	return start(t, "pipe", cfg, l, echoRoute(), Route{Key: protocol.Fetch, Max: 4, Handle: echo},
		Route{Key: protocol.LeaderAndIsr, Max: 3, InterBroker: true, Handle: echo})
}

// expectAtOnce fails unless a request gets its response before any time passes.
func expectAtOnce(t *testing.T, c net.Conn, request []byte) {
	t.Helper()
	begin := time.Now()
	write(t, c, request)
	read(t, c)
	if waited := time.Since(begin); waited > 0 {
		t.Errorf("%.40q has waited %v", request, waited)
	}
}

// expectWaiting fails unless a connection stays open for some time without a response.
func expectWaiting(t *testing.T, c net.Conn, d time.Duration) {
	t.Helper()
	c.SetReadDeadline(time.Now().Add(d))
	_, err := c.Read(make([]byte, 1))
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("the read has ended with error %v, want a connection that waits", err)
	}
}

// Clients have reached a limit, and more of them wait. The controller, a follower and a probe pass them.
func TestBrokersPassTheLimitsOfConnections(t *testing.T) {
	probe := new(kmsg.ApiVersionsRequest)
	probe.SetVersion(protocol.ProbeVersion)
	ofBrokers := [][]byte{ofFollower, frame(protocol.LeaderAndIsr, 1, 1, "x"), protocoltest.Request(1, protocol.ProbeClientID, probe)}
	settings := map[string]string{"all": "max.connections", "listener": "max.connections", "descriptors": "ulimit -n", "rate": "max.connection.creation.rate"}
	for name, limit := range map[string]func(*Config){
		"all":         func(cfg *Config) { cfg.Limits.MaxConnections = 11 },
		"listener":    func(cfg *Config) { cfg.Limits.MaxPerListener = map[string]int{"PLAINTEXT": 11} },
		"descriptors": func(cfg *Config) { cfg.Descriptors = &fewDescriptors{limit: 11} },
		"rate": func(cfg *Config) {
			cfg.ConnectionRates = quota.NewConnections(quota.Window{})
			cfg.ConnectionRates.SetRates(quota.Rates{Total: 1}) // the eleventh exceeds it, in a window of 10 s
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := Config{OverflowConnections: 10}
				limit(&cfg)
				h := startShared(t, cfg, Listener{})
				var served net.Conn
				for range 11 {
					served = h.send(ofClient)
					expect(t, served, 1, "x")
				}
				begin := time.Now()
				large := strings.Repeat("x", 4*chunkSize)
				first, second := h.send(frame(protocol.Metadata, 1, 1, large)), h.send(ofClient)
				for _, request := range ofBrokers {
					expectAtOnce(t, h.dial(), request)
				}
				if time.Since(begin) > 0 || h.usage("client_requests").Used > 0 {
					t.Fatalf("the brokers have waited %v, and clients without a place have %+v", time.Since(begin), h.usage("client_requests"))
				}
				expectWaiting(t, first, 500*time.Millisecond)
				served.Close()
				expect(t, first, 1, large)
				expectWaiting(t, second, 500*time.Millisecond)
				h.stop()
				setting := settings[name]
				if got := h.logs.String(); !strings.Contains(got, "new connections wait") || !strings.Contains(got, setting) {
					t.Errorf("the log does not say that connections wait for %s: %s", setting, got)
				}
				if d, ok := cfg.Descriptors.(*fewDescriptors); ok && d.lent.Load() != 0 {
					t.Errorf("%d descriptors are lent after the stop", d.lent.Load())
				}
				if open, _ := h.srv.conns.counts(); open["PLAINTEXT"] != 0 || h.usage("overflow_connections").Used != 0 {
					t.Errorf("after the stop, %v connections count, and the overflow has %+v", open, h.usage("overflow_connections"))
				}
			})
		})
	}
}

// A client gains nothing by a request that looks like a broker's.
func TestClientsDoNotPassAsBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := Config{OverflowConnections: 10, Limits: Limits{MaxConnections: -1}}
		h := startShared(t, cfg, Listener{})
		c := h.dial()
		expectAtOnce(t, c, ofFollower)
		write(t, c, ofClient)
		expectWaiting(t, c, time.Minute)
		if err := h.srv.Drain(t.Context()); err != nil {
			t.Error(err)
		}

		nobody := acl.NewSnapshot(acl.Policy{})
		cfg.ACLs = func() *acl.Snapshot { return nobody }
		expectWaiting(t, startShared(t, cfg, Listener{}).send(ofFollower), time.Minute)
	})
}

// However many clients come, the overflow stays within its limit. They push out neither a broker that is being served, nor a
// connection from a broker's address. That holds also if they claim to be brokers.
func TestOverflowIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, flood = 5, 50
		var atBroker atomic.Bool
		h := startShared(t, Config{
			OverflowConnections: limit, Limits: Limits{MaxConnections: -1},
			FromBroker: func(context.Context, string) bool { return atBroker.Load() },
		}, Listener{})
		follower := h.dial()
		expectAtOnce(t, follower, ofFollower)
		oldest := h.send(ofClient)
		for range flood {
			h.send(ofClient)
		}
		expectClosed(t, oldest)
		expectAtOnce(t, follower, ofFollower)
		if u, open := h.usage("overflow_connections"), len(h.srv.conns.all()); open != limit || u.Full != flood+2-limit {
			t.Errorf("%d connections are open, and the usage is %+v; want %d, and %d closed ones", open, u, limit, flood+2-limit)
		}

		for range flood {
			h.send(ofFollower)
		}
		atBroker.Store(true)
		silent := h.send(nil)
		atBroker.Store(false)
		for range flood {
			h.send(ofFollower)
		}
		expectAtOnce(t, silent, ofFollower)
	})
}

// Without a place, only connections from the addresses of brokers may log in. A broker's address may become known later.
func TestLoginsInTheOverflow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var atBroker atomic.Bool
		endpoint := encrypted(t, nil)
		h := startShared(t, Config{
			OverflowConnections: 10, Limits: Limits{MaxConnections: -1},
			FromBroker: func(context.Context, string) bool { return atBroker.Load() },
		}, Listener{Protocol: "SASL_SSL", TLS: endpoint, SASL: fakeMechanisms{names: []string{"PLAIN"}, maxSession: time.Hour}})
		handshakes := make(chan error, 1)
		connect := func(wait time.Duration) net.Conn {
			c := tls.Client(h.dial(), endpoint.Client("localhost"))
			go func() { handshakes <- c.Handshake() }()
			time.Sleep(wait)
			if len(handshakes) > 0 {
				t.Fatalf("a handshake from another address has ended with error %v", <-handshakes)
			}
			return c
		}
		client := connect(2 * handshakeTimeout)
		h.srv.SetLimits(Limits{MaxConnections: 1})
		if err := <-handshakes; err != nil {
			t.Fatal(err)
		}
		authenticateAlice(t, client)

		broker := connect(time.Second)
		atBroker.Store(true)
		if err := <-handshakes; err != nil {
			t.Fatal(err)
		}
		for range 2 { // it also re-authenticates
			authenticateAlice(t, broker)
			expectAtOnce(t, broker, ofFollower)
		}
		write(t, broker, ofClient)
		expectWaiting(t, broker, time.Second)
	})
}

// Clients at a broker's address are refused at the limits of that address, but the broker is not.
func TestBrokersPassTheLimitsOfTheirAddress(t *testing.T) {
	for name, limit := range map[string]func(*Config){
		"number": func(cfg *Config) { cfg.Limits.MaxPerIP = 10 },
		"rate": func(cfg *Config) {
			cfg.ConnectionRates = quota.NewConnections(quota.Window{})
			if err := cfg.ConnectionRates.SetAddress(quota.Others, map[string]string{"connection_creation_rate": "1"}); err != nil {
				t.Fatal(err)
			}
		},
	} {
		for _, atBroker := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				descriptors := &fewDescriptors{limit: 100}
				cfg := Config{OverflowConnections: 10, Descriptors: descriptors, FromBroker: func(context.Context, string) bool { return atBroker }}
				limit(&cfg)
				h := startShared(t, cfg, Listener{})
				for range 10 {
					expectAtOnce(t, h.dial(), ofClient)
				}
				other := h.dial()
				expectClosed(t, h.send(ofClient))
				time.Sleep(time.Minute)
				if atBroker {
					expectAtOnce(t, other, ofFollower)
				} else {
					expectClosed(t, other)
				}
				if lent := descriptors.lent.Load(); lent != 10 || !strings.Contains(h.logs.String(), "from this address") {
					t.Errorf("%s: %d descriptors are lent, want 10, and a refusal in the log: %s", name, lent, h.logs)
				}
			})
		}
	}
}

// An address with a limit of 0 is locked out. It gets no response to a broker's request, also while the other limits are reached.
func TestLockedOutAddressDoesNotPass(t *testing.T) {
	for _, most := range []int{0, -1} {
		synctest.Test(t, func(t *testing.T) {
			h := startShared(t, Config{
				OverflowConnections: 10, Limits: Limits{MaxConnections: most, MaxPerIP: -1},
				FromBroker: func(context.Context, string) bool { return true },
			}, Listener{})
			expectRefused(t, h.dial())
		})
	}
}

// expectRefused fails if a follower's request gets a response, or the connection stays open.
func expectRefused(t *testing.T, c net.Conn) {
	t.Helper()
	c.SetDeadline(time.Now().Add(time.Minute))
	_, err := c.Write(ofFollower)
	if err == nil {
		_, err = c.Read(make([]byte, 1))
	}
	if err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the request has ended with error %v, want a closed connection", err)
	}
}

// A broker's request does not pass the limits of an address that no broker has.
func TestOtherAddressesKeepTheirLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startShared(t, Config{OverflowConnections: 10, Limits: Limits{MaxConnections: 1, MaxPerIP: 1}}, Listener{})
		expectAtOnce(t, h.dial(), ofClient)
		second := h.dial()
		expectAtOnce(t, second, ofFollower)
		h.srv.SetLimits(Limits{MaxPerIP: 1})
		time.Sleep(time.Second)
		expectRefused(t, second)
	})
	synctest.Test(t, func(t *testing.T) {
		rates := quota.NewConnections(quota.Window{})
		if err := rates.SetAddress(quota.Others, map[string]string{"connection_creation_rate": "1"}); err != nil {
			t.Fatal(err)
		}
		h := startShared(t, Config{OverflowConnections: 10, ConnectionRates: rates}, Listener{})
		for range 10 {
			expectAtOnce(t, h.dial(), ofClient)
		}
		expectRefused(t, h.dial()) // it stays open for a pause
	})
}
