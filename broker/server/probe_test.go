package server

import (
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/protocoltest"
)

func TestProbesAreOnlyForBrokers(t *testing.T) {
	cfg := Config{Probe: func(content []byte) []byte { return append([]byte("probed "), content...) }}
	probed := func(c net.Conn, content string) bool {
		req := &kmsg.ApiVersionsRequest{Version: protocol.ProbeVersion}
		req.UnknownTags.Set(protocol.ProbeTag, []byte(content))
		write(t, c, protocoltest.Request(1, protocol.ProbeClientID, req))
		_, body := read(t, c)
		return strings.Contains(body, "probed "+content)
	}
	if probed(start(t, "tcp", cfg, Listener{}, versionsRoute()).dial(), "x") {
		t.Error("a listener for clients has handled a probe")
	}
	c := start(t, "tcp", cfg, Listener{InterBroker: true, SASL: plainMechanisms()}, versionsRoute()).dial()
	if probed(c, "x") {
		t.Error("a probe was handled before the authentication")
	}
	authenticateAlice(t, c)
	if !probed(c, "x") {
		t.Error("the probe of a broker was not handled")
	}
	if probed(c, strings.Repeat("x", maxProbeBytes)) {
		t.Error("a large request was handled as a probe, without any budget")
	}
}
