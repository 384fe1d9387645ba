package hostile

import (
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// Clients that are not logged in send large packets that never end, in each state of a login, with and
// without TLS. Others begin a TLS handshake and do not go on. They use little memory, and others can log
// in. (CVE-2022-34917: the announced size of a packet was allocated.)
func TestUnfinishedLogins(t *testing.T) {
	authority := harness.NewCA(t, "authority")
	addrs := map[string]string{}
	listeners := "listeners=PLAINTEXT://127.0.0.1:0"
	properties := append(authority.Properties(authority.Issue("broker", time.Hour)), "sasl.enabled.mechanisms=PLAIN",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT,SECURE:SASL_SSL")
	for _, name := range []string{"LOGIN", "SECURE"} {
		addrs[name] = fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t))
		listeners += "," + name + "://" + addrs[name]
		properties = append(properties, "listener.name."+strings.ToLower(name)+`.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_a="b";`)
	}
	v := startSmall(t, append(properties, listeners)...)
	shake := func(c net.Conn, version int16) {
		req := kmsg.NewPtrSASLHandshakeRequest()
		req.Mechanism = "PLAIN"
		if resp := v.request(c, req, version).(*kmsg.SASLHandshakeResponse); resp.ErrorCode != 0 {
			t.Fatalf("handshake: %+v", resp)
		}
	}
	settings := authority.Client("")
	settings.ServerName = "localhost"
	const limit = 512 << 10 // sasl.server.max.receive.size
	unfinished := append(binary.BigEndian.AppendUint32(nil, limit), strings.Repeat("\x00", 100<<10)...)
	for name, addr := range addrs {
		v.addr = addr
		protect := func(c net.Conn) net.Conn {
			if name == "SECURE" {
				return tls.Client(c, settings)
			}
			return c
		}
		for state, prepare := range map[string]func(c net.Conn){
			"at first":          func(net.Conn) {},
			"after versions":    func(c net.Conn) { v.request(c, kmsg.NewPtrApiVersionsRequest(), 0) },
			"after handshake 0": func(c net.Conn) { shake(c, 0) },
			"after handshake 1": func(c net.Conn) { shake(c, 1) },
		} {
			for i := range 200 {
				c := protect(v.dialFrom(i))
				defer c.Close()
				c.SetDeadline(time.Now().Add(patience))
				prepare(c)
				c.SetWriteDeadline(time.Now().Add(20 * time.Millisecond)) // the broker need not read all of it
				c.Write(unfinished)
			}
			c := protect(v.dial())
			defer c.Close()
			shake(c, 1)
			req := kmsg.NewPtrSASLAuthenticateRequest()
			req.SASLAuthBytes = []byte("\x00a\x00b")
			if resp := v.request(c, req, 2).(*kmsg.SASLAuthenticateResponse); resp.ErrorCode != 0 {
				t.Errorf("%s, %s: another client cannot log in: %+v", name, state, resp)
			}
		}
	}
	v.addr = addrs["SECURE"]
	for i := range 5000 {
		c := v.dialFrom(i)
		defer c.Close()
		c.Write([]byte{0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3, 3}) // the beginning of a long first message
	}
	c := tls.Client(v.dial(), settings)
	defer c.Close()
	shake(c, 1)
	v.expectGrowth(2 * oneFrame)
	v.expectStop()
}
