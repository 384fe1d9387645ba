package server

import (
	"crypto/tls"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/protocoltest"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/security/tlsconf"
)

// dialWithClaim connects as a broker does. The handshake begins with the first write.
func dialWithClaim(t *testing.T, h *harness, endpoint *tlsconf.Endpoint) *tls.Conn {
	settings := endpoint.Client("localhost")
	settings.NextProtos = []string{protocol.BrokerALPN}
	return tls.Client(h.dial(), settings)
}

func allFull() Config { return Config{OverflowConnections: 100, Limits: Limits{MaxConnections: -1}} }

// A broker at an unknown address logs in above the limits, however often. A client with the same claim is not served.
func TestClaimsPassTheLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		endpoint := encrypted(t, nil)
		h := startShared(t, allFull(), Listener{Protocol: "SSL", TLS: endpoint})
		for range maxOpenClaims + 1 {
			expectAtOnce(t, dialWithClaim(t, h, endpoint), ofFollower)
		}
		client := dialWithClaim(t, h, endpoint)
		write(t, client, ofClient)
		expectWaiting(t, client, time.Minute)
	})
}

// A client without the rights of a broker gets only a few logins with its claims, also if it closes each connection.
func TestFalseClaimsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		endpoint := encrypted(t, nil)
		cfg := allFull()
		nobody := acl.NewSnapshot(acl.Policy{})
		cfg.ACLs = func() *acl.Snapshot { return nobody }
		h := startShared(t, cfg, Listener{Protocol: "SSL", TLS: endpoint})
		begin := time.Now()
		for i := range maxOpenClaims + 1 {
			c := dialWithClaim(t, h, endpoint)
			write(t, c, ofFollower)
			if waited := time.Since(begin); (waited >= claimLifetime) != (i == maxOpenClaims) {
				t.Fatalf("login %d has ended after %v", i+1, waited)
			}
			expectWaiting(t, c, time.Millisecond)
			c.NetConn().Close()
		}
		time.Sleep(claimLifetime)
		h.srv.claims.mu.Lock()
		defer h.srv.claims.mu.Unlock()
		if n := len(h.srv.claims.open); n != 0 {
			t.Errorf("the server still remembers the claims of %d addresses", n)
		}
	})
}

func TestClaimsDoNotPassTheLimitOfAnAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		endpoint := encrypted(t, nil)
		h := startShared(t, Config{OverflowConnections: 10, Limits: Limits{MaxPerIP: 1}}, Listener{Protocol: "SSL", TLS: endpoint})
		expectAtOnce(t, dialWithClaim(t, h, endpoint), ofFollower)
		expectRefused(t, dialWithClaim(t, h, endpoint))
	})
}

// A broker at an unknown address waits for no processor that clients use.
func TestClaimsUseTheHandshakesOfBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		endpoint := encrypted(t, nil)
		h := startShared(t, Config{}, Listener{Protocol: "SSL", TLS: endpoint})
		h.srv.clientHandshakes.slots.Take()
		time.AfterFunc(time.Second, h.srv.clientHandshakes.releaseSlot)
		expectAtOnce(t, dialWithClaim(t, h, endpoint), ofFollower)
	})
}

// Whatever a connection sends first, it does not log in without a place or a claim. If it sends too little, it is closed.
func TestOddLoginsInTheOverflow(t *testing.T) {
	for _, c := range []struct {
		first  string
		closed bool
	}{
		{"", true}, {"\x00\x00", true}, {"\x00\x00\x00\x20\x00\x11", true},
		{"\x00\x00\x00\x00", false}, {"\xff\xff\xff\xff", false}, {"\x00\x00\x00\x01x", false}, {strings.Repeat("\x7f", 100), false},
	} {
		t.Run(fmt.Sprintf("%.8q", c.first), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				conn := startShared(t, allFull(), Listener{SASL: plainMechanisms()}).send([]byte(c.first))
				time.Sleep(handshakeTimeout + 2*sweepEvery)
				if c.closed {
					expectClosed(t, conn)
				} else {
					expectWaiting(t, conn, time.Minute)
				}
			})
		})
	}
}

func probeWith(content string) []byte {
	probe := &kmsg.ApiVersionsRequest{Version: protocol.ProbeVersion}
	probe.UnknownTags.Set(protocol.ProbeTag, []byte(content))
	return protocoltest.Request(1, protocol.ProbeClientID, probe)
}

// A broker without a registration passes the limit of an address from which it has probed. Clients at that address do not.
func TestProbersPassTheLimitOfTheirAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startShared(t, Config{OverflowConnections: 10, Limits: Limits{MaxPerIP: 1}}, Listener{})
		first := h.dial()
		expectAtOnce(t, first, probeWith("")) // its response is empty, like that to a probe for another cluster
		expectRefused(t, h.dial())
		expectAtOnce(t, first, probeWith("for this broker"))
		expectAtOnce(t, h.dial(), ofFollower)
		expectClosed(t, h.send(ofClient))
	})
}

func TestProberAddressesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p proberAddresses
		for i := range maxProberAddresses + 1 {
			p.add("steady")
			p.add(fmt.Sprint(i))
			time.Sleep(time.Millisecond)
		}
		if len(p.lastProbe) != maxProberAddresses || !p.has("steady") || p.has("0") {
			t.Errorf("%d addresses, with the steady one: %t, with the oldest: %t", len(p.lastProbe), p.has("steady"), p.has("0"))
		}
	})
}
