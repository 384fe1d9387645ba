package hostile

import (
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/compat-tests/harness"
)

// securedVariable is the environment variable that lets all attackers come by SASL_SSL.
const securedVariable = "HOSTILE_SECURED"

// secured is set if attackers come by SASL_SSL. They are users who are logged in, and their bytes reach
// the broker through its TLS layer. Only tests about what happens after the login can be run so. Tests do
// not run in parallel, so they share this variable.
var secured = os.Getenv(securedVariable) == "true"

// TestSecured repeats some tests with attackers who are logged in. scripts/torture repeats all of them.
func TestSecured(t *testing.T) {
	was := secured
	secured = true
	defer func() { secured = was }()
	t.Run("broken frames", TestBrokenFrames)
	t.Run("half requests", TestHalfRequests)
	t.Run("random bytes", TestRandomBytes)
}

// securedListener returns the address and the settings of a listener where users log in.
func securedListener(t *testing.T) (addr string, properties []string) {
	t.Helper()
	authority := harness.NewCA(t, "authority")
	addr = fmt.Sprintf("127.0.0.1:%d", harness.FreePort(t))
	return addr, append(authority.Properties(authority.Issue("broker", time.Hour)),
		"listeners=PLAINTEXT://127.0.0.1:0,LOGIN://"+addr, "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,LOGIN:SASL_SSL",
		"sasl.enabled.mechanisms=PLAIN", `listener.name.login.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_a="b";`)
}

// enter sets up TLS on a new connection, and logs in.
func (v *target) enter(c net.Conn) net.Conn {
	v.t.Helper()
	if !secured {
		return c
	}
	c = tls.Client(c, &tls.Config{InsecureSkipVerify: true}) // nobody else listens there
	c.SetDeadline(time.Now().Add(patience))
	handshake := kmsg.NewPtrSASLHandshakeRequest()
	handshake.Mechanism = "PLAIN"
	v.request(c, handshake, 1)
	login := kmsg.NewPtrSASLAuthenticateRequest()
	login.SASLAuthBytes = []byte("\x00a\x00b")
	if resp := v.request(c, login, 1).(*kmsg.SASLAuthenticateResponse); resp.ErrorCode != 0 {
		v.t.Fatalf("the login is refused: %+v", resp)
	}
	c.SetDeadline(time.Time{})
	return c
}

// socketOf returns the socket of a connection, with or without TLS.
func socketOf(c net.Conn) *net.TCPConn {
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn()
	}
	return c.(*net.TCPConn)
}

// closeWrite tells the broker that the client sends nothing more.
func closeWrite(c net.Conn) {
	if secure, ok := c.(*tls.Conn); ok {
		secure.CloseWrite()
	}
	socketOf(c).CloseWrite()
}
