package authn

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/java/jaas"
	"github.com/gracchus-mq/gracchus/security/kerberos"
	"github.com/gracchus-mq/gracchus/security/oauth"
	"github.com/gracchus-mq/gracchus/security/sasl"
	"github.com/gracchus-mq/gracchus/security/scram"
)

var errUnknown = errors.New("this mechanism is not supported")

// Credentials hold what a client needs that is not in the options of its login module.
type Credentials struct {
	Kerberos *kerberos.Account // for GSSAPI
	Tokens   *oauth.Source     // for OAUTHBEARER
}

// NewClient returns this broker's side of a SASL exchange with the broker at host.
func NewClient(ctx context.Context, m config.Mechanism, host string, own Credentials) (sasl.Client, error) {
	option := func(name string) string {
		const anyModule = ""
		value, _ := jaas.Option(m.Logins, anyModule, name)
		return value
	}
	switch m.Name {
	case sasl.Plain:
		return sasl.NewPlainClient(option("username"), option("password")), nil
	case scram.SHA256.String(), scram.SHA512.String():
		mechanism, err := scram.ParseMechanism(m.Name)
		return scram.NewClient(scram.ClientConfig{
			Mechanism: mechanism,
			User:      option("username"),
			Password:  option("password"),
			Token:     strings.EqualFold(option("tokenauth"), "true"), // the name and the password are those of a delegation token
		}), err
	case oauth.Mechanism:
		token, err := own.Tokens.Token(ctx)
		return oauth.NewClient(token), err
	case kerberos.Mechanism:
		return own.Kerberos.NewClient(ctx, m.Kerberos.Service, host)
	}
	return nil, fmt.Errorf("authenticate with %s: %w", m.Name, errUnknown)
}

// Conn is a connection to a broker on which this broker has authenticated.
type Conn struct {
	net.Conn
	begin func(context.Context) (sasl.Client, error)
	renew time.Time // when to reauthenticate; zero if the session does not end
}

// Authenticate authenticates a new connection. The function begin creates the SASL client, now and for each reauthentication.
func Authenticate(ctx context.Context, nc net.Conn, clientID string, begin func(context.Context) (sasl.Client, error)) (*Conn, error) {
	deadline, _ := ctx.Deadline()
	if err := nc.SetDeadline(deadline); err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { nc.SetDeadline(time.Unix(1, 0)) }) // a deadline in the past interrupts I/O
	c := &Conn{Conn: nc, begin: begin}
	err := c.authenticate(ctx, RoundTripOn(nc, clientID))
	// If ctx has ended, the function above may still set its deadline and break the connection. So even a success is then an error.
	interrupted := !stop()
	if interrupted && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return nil, fmt.Errorf("authenticate: %w", err)
	}
	return c, nc.SetDeadline(time.Time{})
}

// Due reports whether Reauthenticate must be called before the next request.
func (c *Conn) Due(now time.Time) bool { return !c.renew.IsZero() && !now.Before(c.renew) }

// Reauthenticate begins a new SASL session on the connection. It sends its requests with the function send. If responses to
// earlier requests are still outstanding, that function must read them first.
func (c *Conn) Reauthenticate(ctx context.Context, send RoundTrip) error {
	if err := c.authenticate(ctx, send); err != nil {
		return fmt.Errorf("reauthenticate: %w", err)
	}
	return nil
}

// beginTimeout limits the function Conn.begin, which may ask other servers, for example for a token. A reauthentication has no
// other time limit for that call, and the connection's requests wait meanwhile.
const beginTimeout = 10 * time.Second

func (c *Conn) authenticate(ctx context.Context, send RoundTrip) error {
	begun := time.Now()
	bounded, cancel := context.WithTimeout(ctx, beginTimeout)
	defer cancel()
	client, err := c.begin(bounded)
	if err != nil {
		return err
	}
	lifetime, err := exchange(client, send)
	c.renew = time.Time{}
	if lifetime > 0 {
		// Renew after 85 % of the session's lifetime. Kafka's clients choose a point between 85 and 95 %.
		c.renew = begun.Add(lifetime / 100 * 85)
	}
	return err
}
