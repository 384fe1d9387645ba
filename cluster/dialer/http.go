package dialer

import (
	"context"
	"net"
	"net/http"

	"github.com/gracchus-mq/gracchus/internal/java/jaas"
)

// HTTPTransport returns a transport for requests to the HTTP port of a broker at host. It reuses the
// settings of the Kafka client: its TLS certificates, and its SASL user name and password, which it
// sends with HTTP basic authentication.
func (c *Config) HTTPTransport(host string) http.RoundTripper {
	transport := &http.Transport{DisableKeepAlives: true} // unlike http.DefaultTransport, it uses no proxy
	transport.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) { return c.DialTCP(ctx, address) }
	if c.tls != nil {
		transport.TLSClientConfig = c.tls.Client(host)
	} else {
		transport.ForceAttemptHTTP2 = true // for a proxy in front of the broker; DialContext would turn HTTP/2 off
	}
	if c.Settings.Login == nil {
		return transport
	}
	const anyModule = "" // look in all login modules of sasl.jaas.config
	user, _ := jaas.Option(c.Settings.Login.Logins, anyModule, "username")
	password, _ := jaas.Option(c.Settings.Login.Logins, anyModule, "password")
	return basicAuth{next: transport, user: user, password: password}
}

type basicAuth struct {
	next           http.RoundTripper
	user, password string
}

func (b basicAuth) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context()) // a RoundTripper must not change the caller's request
	r.SetBasicAuth(b.user, b.password)
	return b.next.RoundTrip(r)
}
