package dialer

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/sys/nowait"
	"github.com/gracchus-mq/gracchus/security/authn"
	"github.com/gracchus-mq/gracchus/security/sasl"
)

// Listener is what a client finds at an address.
type Listener struct {
	Kafka      bool // it responds to Kafka's requests; false for a TLS listener that wants a client certificate
	TLS        bool
	Silent     bool     // it gives no response to a plaintext request, nor to a TLS handshake
	Closes     bool     // it closes the connection after a plaintext request, and gives no response to a TLS handshake
	Mechanisms []string // the SASL mechanisms; empty if clients do not authenticate, or if Kafka is false
}

// Protocol returns the value of security.protocol for this listener.
func (l Listener) Protocol() string {
	switch {
	case l.TLS && len(l.Mechanisms) > 0:
		return "SASL_SSL"
	case l.TLS:
		return "SSL"
	case len(l.Mechanisms) > 0:
		return "SASL_PLAINTEXT"
	}
	return "PLAINTEXT"
}

const probeTimeout = 5 * time.Second

// Probe finds out how clients must connect to an address. It sends no names and no passwords. An error
// means that there is no connection at all.
func (c *Config) Probe(ctx context.Context, address string) (Listener, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	conn, err := c.probeDial(ctx, address)
	if err != nil {
		return Listener{}, err
	}
	l, plainErr := ask(conn)
	if plainErr == nil {
		return l, nil
	}
	conn, err = c.probeDial(ctx, address)
	if err != nil {
		return Listener{}, err
	}
	secure := tls.Client(conn, &tls.Config{InsecureSkipVerify: true}) // nothing secret is sent
	if err := secure.HandshakeContext(ctx); err != nil {
		conn.Close()
		if isAlert(err) {
			return Listener{TLS: true}, nil
		}
		if errors.As(err, new(tls.RecordHeaderError)) { // it responds, but speaks neither TLS nor Kafka's protocol
			return Listener{}, nil
		}
		// It does not respond to TLS either, so report how the plaintext request has failed.
		return Listener{
			Silent: errors.Is(plainErr, os.ErrDeadlineExceeded),
			Closes: errors.Is(plainErr, io.EOF) || nowait.IsDisconnect(plainErr),
		}, nil
	}
	l, _ = ask(secure) // fails if the broker wants a certificate
	l.TLS = true
	return l, nil
}

// probeDial opens a connection that times out after probeTimeout, and that is closed when outer ends.
func (c *Config) probeDial(outer context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(outer, probeTimeout)
	defer cancel()
	conn, err := c.DialTCP(ctx, address)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(outer, func() { conn.Close() })
	return conn, conn.SetDeadline(time.Now().Add(probeTimeout))
}

// ask sends the first requests of a client, ApiVersions and SaslHandshake, and closes the connection. An error means that
// the other side does not respond to ApiVersions.
func ask(conn net.Conn) (Listener, error) {
	defer conn.Close()
	send := authn.RoundTripOn(conn, clientID)
	if _, err := send(kmsg.NewPtrApiVersionsRequest()); err != nil {
		return Listener{}, err
	}
	l := Listener{Kafka: true}
	handshake := kmsg.NewPtrSASLHandshakeRequest()
	handshake.Version = 1
	handshake.Mechanism = sasl.Plain // any mechanism will do: the response lists the supported ones even if it refuses this one
	// A listener without SASL responds with an error code and an empty list.
	if resp, err := send(handshake); err == nil {
		l.Mechanisms = resp.(*kmsg.SASLHandshakeResponse).SupportedMechanisms
	}
	return l, nil
}

// isAlert reports whether the other side has sent a TLS alert. crypto/tls reports an alert as a net.OpError with this Op.
func isAlert(err error) bool {
	var remote *net.OpError
	return errors.As(err, &remote) && remote.Op == "remote error"
}
