package consoleclient

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/broker/internal/listener"
	"github.com/gracchus-mq/gracchus/console"
)

// route is the listener by which the console connects to this broker. On the other brokers, the console uses
// the listener with the same name.
type route struct {
	connector *Connector
	bound     listener.Bound
	address   string // the listener's advertised host:port
}

// authenticate connects with the first mechanism that knows the user.
func (r *route) authenticate(ctx context.Context, user, password string, options []kgo.Opt) (*kgo.Client, error) {
	for _, m := range r.connector.passwordMechanisms(r.bound.Name, user, password) {
		client, err := r.connect(ctx, m, options)
		if err == nil {
			return client, nil
		}
		if !errors.Is(err, kerr.SaslAuthenticationFailed) {
			return nil, err
		}
	}
	return nil, console.ErrLogin
}

// connect returns a client that has reached this broker. m is nil without SASL.
func (r *route) connect(ctx context.Context, m sasl.Mechanism, options []kgo.Opt) (*kgo.Client, error) {
	all := append(console.ClientOptions(), kgo.SeedBrokers(r.address), kgo.Dialer(console.Dialer(r.dial)))
	if m != nil {
		all = append(all, kgo.SASL(m))
	}
	client, err := kgo.NewClient(append(all, options...)...)
	if err != nil {
		return nil, err
	}
	if err := client.Ping(ctx); err != nil {
		client.Close()
		return nil, err
	}
	return client, nil
}

// dial connects to a broker of the cluster. For this broker it dials the address that the listener is bound to,
// because the advertised address might not work from here.
func (r *route) dial(ctx context.Context, _, address string) (net.Conn, error) {
	isThisBroker := address == r.address
	if isThisBroker {
		address = reachable(r.bound.Addr())
	}
	conn, err := r.connector.Env.Dial(ctx, address)
	if err != nil {
		return conn, err
	}
	listenerTLS := r.connector.Certificates.Get(r.bound.Name)
	if listenerTLS == nil { // the listener has no TLS
		return conn, nil
	}
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		conn.Close()
		return nil, err
	}
	settings := listenerTLS.Client(host)
	// Remove the listener's certificate, because it would authenticate the console as the broker.
	settings.Certificates = nil
	settings.GetClientCertificate = nil
	if isThisBroker {
		// The certificate need not name the socket's address. Instead of the usual check, expect this broker's own certificate.
		settings.VerifyConnection = sameCertificate(listenerTLS.Server().Certificates)
	}
	encrypted, err := hostenv.Handshake(ctx, conn, settings)
	if err != nil {
		conn.Close()
		return nil, err
	}
	return encrypted, nil
}

// sameCertificate accepts a server that has one of the certificates.
func sameCertificate(certificates []tls.Certificate) func(tls.ConnectionState) error {
	return func(c tls.ConnectionState) error {
		for _, own := range certificates {
			if len(c.PeerCertificates) > 0 && slices.Equal(c.PeerCertificates[0].Raw, own.Certificate[0]) {
				return nil
			}
		}
		return fmt.Errorf("a different server responds at this broker's own address")
	}
}

// reachable returns an address by which this host reaches one of its sockets.
func reachable(socket net.Addr) string {
	tcp, ok := socket.(*net.TCPAddr)
	if !ok || !tcp.IP.IsUnspecified() {
		return socket.String()
	}
	host := "127.0.0.1"
	if tcp.IP.To4() == nil {
		host = "::1"
	}
	return net.JoinHostPort(host, strconv.Itoa(tcp.Port))
}
