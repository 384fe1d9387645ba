package listener

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/authn"
	"github.com/gracchus-mq/gracchus/security/sasl"
)

// Dialer connects to other brokers with the certificates and credentials of this broker's listeners.
type Dialer struct {
	BrokerID       int32
	Settings       *config.Broker
	Env            hostenv.Env
	Certificates   *Certificates
	Authentication *Authentication
}

// TLSError is an error of Dial in the TLS handshake.
type TLSError struct{ Err error }

func (e *TLSError) Error() string { return e.Err.Error() }
func (e *TLSError) Unwrap() error { return e.Err }

// Dial connects to another broker. It does the TLS handshake and SASL authentication if the listener
// requires them.
func (d *Dialer) Dial(ctx context.Context, e cluster.Endpoint) (net.Conn, error) {
	conn, err := d.connect(ctx, e, protocol.BrokerALPN) // lets this broker log in although clients fill the other one's limits
	if refusesALPN(err) {
		conn, err = d.connect(ctx, e)
	}
	if err != nil {
		return nil, err
	}
	return d.authenticate(ctx, conn, e)
}

// refusesALPN reports whether a server has ended the handshake because it has other application protocols. No broker does that, but
// a proxy that ends TLS may. crypto/tls has no error type for this alert.
func refusesALPN(err error) bool {
	return err != nil && strings.Contains(err.Error(), "tls: no application protocol")
}

// connect opens a connection. If the listener has TLS, it does the handshake, and offers the application protocols in alpn.
func (d *Dialer) connect(ctx context.Context, e cluster.Endpoint, alpn ...string) (net.Conn, error) {
	conn, err := d.Env.Dial(ctx, e.Address())
	if err != nil {
		return nil, &peer.ConnectError{Err: err}
	}
	if !strings.HasSuffix(e.SecurityProtocol, "SSL") {
		return conn, nil
	}
	encrypted, err := d.encrypt(ctx, conn, e, alpn)
	if err != nil {
		conn.Close()
		return nil, &TLSError{Err: err}
	}
	return encrypted, nil
}

// encrypt makes a connection to another broker a TLS connection. It uses the certificates of this
// broker's listener with the same name, or, if there are none, those of its inter-broker listener.
func (d *Dialer) encrypt(ctx context.Context, conn net.Conn, e cluster.Endpoint, alpn []string) (net.Conn, error) {
	endpoint := cmp.Or(d.Certificates.Get(e.Listener), d.Certificates.Get(d.Settings.InterBroker))
	if endpoint == nil {
		return nil, fmt.Errorf("listener %s of the other broker uses TLS, and this broker has no certificates for it", e.Listener)
	}
	settings := endpoint.Client(e.Host)
	settings.NextProtos = alpn
	return hostenv.Handshake(ctx, conn, settings)
}

// authenticate authenticates this broker with another one, if its listener needs that. It closes the connection
// after an error.
func (d *Dialer) authenticate(ctx context.Context, nc net.Conn, to cluster.Endpoint) (net.Conn, error) {
	if !strings.HasPrefix(to.SecurityProtocol, "SASL_") {
		return nc, nil
	}
	m, ok := d.Settings.OwnLogin(to.Listener) // the SASL mechanism and its settings, from this broker's listener with that name
	if !ok {
		nc.Close()
		return nil, fmt.Errorf("listener %s of the other broker needs SASL authentication, and that of this broker does not: "+
			"give both the same security protocol", to.Listener)
	}
	newClient := func(ctx context.Context) (sasl.Client, error) {
		credentials := authn.Credentials{
			Kerberos: d.Authentication.accounts.get(to.Listener),
			Tokens:   d.Authentication.ownTokens[to.Listener],
		}
		return authn.NewClient(ctx, m, to.Host, credentials)
	}
	clientID := strconv.Itoa(int(d.BrokerID))
	c, err := authn.Authenticate(ctx, nc, clientID, newClient)
	if err != nil {
		nc.Close()
		return nil, err
	}
	return c, nil
}
