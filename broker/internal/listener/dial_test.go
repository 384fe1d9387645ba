package listener

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"testing"

	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/security/tlsconf"
	"github.com/gracchus-mq/gracchus/security/tlsconf/tlsconftest"
)

// A proxy that ends TLS may have application protocols of its own, and refuse a client that offers only others.
func TestDialThroughProxyWithALPN(t *testing.T) {
	ca := tlsconftest.NewCA(t, "CA")
	endpoint, err := tlsconf.New(config.TLS{KeyStore: ca.Issue(t, "broker", nil), TrustStore: ca.TrustStore()}, false)
	if err != nil {
		t.Fatal(err)
	}
	proxy := endpoint.Server().Clone()
	proxy.NextProtos = []string{"h2", "http/1.1"}
	dialProxy := func(context.Context, string) (net.Conn, error) {
		near, far := net.Pipe()
		go func() {
			defer far.Close()
			conn := tls.Server(far, proxy)
			conn.Read(make([]byte, 1)) // does the handshake, and ends with the connection
		}()
		return near, nil
	}
	certificates := NewCertificates(nil, slog.New(slog.DiscardHandler))
	certificates.use("SSL", endpoint)
	d := Dialer{Settings: &config.Broker{}, Env: hostenv.Env{Dial: dialProxy}, Certificates: certificates}
	conn, err := d.Dial(t.Context(), cluster.Endpoint{Listener: "SSL", SecurityProtocol: "SSL", Host: "localhost", Port: 9093})
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
}
