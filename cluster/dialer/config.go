// Package dialer connects to any cluster as a client. It takes the settings of Kafka's own tools.
//
// When the settings do not fit the brokers, most clients only time out. This one finds out what the
// broker expects, and the error names the setting to change.
package dialer

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/security/authn"
	"github.com/gracchus-mq/gracchus/security/kerberos"
	"github.com/gracchus-mq/gracchus/security/oauth"
	"github.com/gracchus-mq/gracchus/security/sasl"
	"github.com/gracchus-mq/gracchus/security/tlsconf"
)

// DefaultServer is where a broker without a configuration listens.
const DefaultServer = "127.0.0.1:9092"

const defaultPort = 9092

// Config says how to connect to a cluster. It is safe for concurrent use.
type Config struct {
	Servers  []string // host:port, where the first connection goes
	Settings *config.Client
	// DialTCP opens a connection without TLS. A broker replaces it with the dialer of its own environment.
	DialTCP func(ctx context.Context, address string) (net.Conn, error)

	// These say where the user has set the servers and the other settings. Errors name them in their advice.
	serversOrigin, settingsOrigin string

	tls       *tlsconf.Endpoint                                           // nil: no TLS
	beginSASL func(ctx context.Context, host string) (sasl.Client, error) // nil: no SASL
}

// Load reads the settings of a client. servers is the value of --bootstrap-server, a comma-separated list of host:port.
// file is the value of --command-config. Both may be "". Without servers, Load uses the servers in the file, or else
// DefaultServer.
func Load(servers, file string) (*Config, error) {
	settings, err := config.LoadClient(file)
	if err != nil {
		return nil, err
	}
	return New(servers, settings)
}

// New is Load for settings in memory.
func New(servers string, settings *config.Client) (*Config, error) {
	c := &Config{Settings: settings, serversOrigin: "--bootstrap-server", settingsOrigin: "the file for --command-config"}
	return c.complete(cmp.Or(servers, strings.Join(settings.Servers, ","), DefaultServer))
}

// LoadFile is Load for a file that must name the servers.
func LoadFile(file string) (*Config, error) {
	settings, err := config.LoadClient(file)
	if err != nil {
		return nil, err
	}
	if len(settings.Servers) == 0 {
		return nil, fmt.Errorf("%s names no broker: add bootstrap.servers=host:port", file)
	}
	c := &Config{Settings: settings}
	c.SetOrigin(file)
	return c.complete(strings.Join(settings.Servers, ","))
}

// SetOrigin makes errors name a file instead of the flags of a command.
func (c *Config) SetOrigin(file string) {
	c.serversOrigin = "bootstrap.servers in " + file
	c.settingsOrigin = file
}

// complete parses the servers, and loads the certificates and credentials.
func (c *Config) complete(servers string) (_ *Config, err error) {
	settings := c.Settings
	c.DialTCP = func(ctx context.Context, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	for _, text := range strings.Split(servers, ",") {
		text = strings.TrimSpace(text)
		if text == "" {
			continue
		}
		address, err := parseAddress(text)
		if err != nil {
			return nil, err
		}
		c.Servers = append(c.Servers, address)
	}
	if len(c.Servers) == 0 {
		return nil, fmt.Errorf("%s %q names no broker: write host:port", c.serversOrigin, servers)
	}
	if settings.TLS != nil {
		const testConnection = false // only a listener between brokers tests whether it could connect to itself
		if c.tls, err = tlsconf.New(*settings.TLS, testConnection); err != nil {
			// The cause may be a password or a path that was read in the wrong character encoding. The hint is "" otherwise.
			hint := c.EncodingHint("ssl.key.password", "ssl.keystore.password", "ssl.truststore.password",
				"ssl.keystore.location", "ssl.truststore.location")
			return nil, fmt.Errorf("%w%s", err, hint)
		}
	}
	if settings.Login != nil {
		if c.beginSASL, err = saslOf(*settings.Login); err != nil {
			return nil, fmt.Errorf("authentication with %s: %w%s", settings.Login.Name, err, c.EncodingHint("sasl.jaas.config"))
		}
	}
	return c, nil
}

// parseAddress returns an address as host:port. It accepts host:port, host, [address]:port, and NAME://host:port.
func parseAddress(text string) (string, error) {
	wrong := fmt.Errorf("%q is not the address of a broker: write host:port, such as %s", text, DefaultServer)
	if _, rest, found := strings.Cut(text, "://"); found {
		text = rest
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		// The text has no port, so all of it is the host. Only an IPv6 address may then contain a colon.
		host = strings.TrimSuffix(strings.TrimPrefix(text, "["), "]")
		port = strconv.Itoa(defaultPort)
		if strings.Contains(host, ":") && net.ParseIP(host) == nil {
			return "", wrong
		}
	}
	n, err := strconv.ParseUint(port, 10, 16)
	validPort := err == nil && n != 0
	validHost := host != "" && !strings.ContainsAny(host, " /\t")
	if !validPort || !validHost {
		return "", wrong
	}
	return net.JoinHostPort(host, port), nil
}

// saslOf returns a function that begins the authentication with a broker. Kerberos and OAuth get their credentials from
// other servers. saslOf sets up the sources of these credentials once, and all connections share them.
func saslOf(m config.Mechanism) (func(ctx context.Context, host string) (sasl.Client, error), error) {
	var own authn.Credentials
	var err error
	if m.Kerberos != nil {
		if own.Kerberos, err = kerberos.Open(*m.Kerberos, kerberos.Env{}); err != nil {
			return nil, err
		}
	}
	if m.OAuth != nil {
		var server oauth.Client
		if server.TLS, err = tlsconf.ForURL(m.OAuth.TLS, m.OAuth.TokenURL); err != nil {
			return nil, err
		}
		if own.Tokens, err = oauth.NewSource(*m.OAuth, m.OAuth.Options, server, slog.New(slog.DiscardHandler)); err != nil {
			return nil, err
		}
	}
	return func(ctx context.Context, host string) (sasl.Client, error) { return authn.NewClient(ctx, m, host, own) }, nil
}

// Warnings returns the problems of the certificates that do not prevent their use.
func (c *Config) Warnings() []string {
	if c.tls == nil {
		return nil
	}
	return c.tls.Warnings()
}

// Options returns the options for a client of package kgo. dial opens its connections: it is c.Dial, or a function
// that wraps c.Dial. dial must not authenticate, because the options make kgo do that.
func (c *Config) Options(dial func(ctx context.Context, address string) (net.Conn, error)) []kgo.Opt {
	opts := []kgo.Opt{
		kgo.SeedBrokers(c.Servers...),
		kgo.ClientID(c.ClientID()),
		kgo.DisableClientMetrics(),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) }),
	}
	if c.beginSASL != nil {
		opts = append(opts, kgo.SASL(mechanism{name: c.Settings.Login.Name, begin: c.beginSASL}))
	}
	return opts
}

const clientID = "gracchus"

// ClientID returns the name by which brokers apply quotas.
func (c *Config) ClientID() string { return cmp.Or(c.Settings.Property("client.id"), clientID) }

const dialTimeout = 10 * time.Second

// Dial connects to a broker, with TLS if the settings say so. It does not authenticate.
func (c *Config) Dial(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := c.DialTCP(ctx, address)
	if err != nil {
		return conn, err
	}
	if c.tls == nil {
		return conn, nil
	}
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	secure := tls.Client(conn, c.tls.Client(host))
	if err := secure.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, fmt.Errorf("TLS: %w", tlsconf.Explain(err))
	}
	return secure, nil
}

// Open is like Dial, but also authenticates. With SASL, the result is an *authn.Conn, and the broker must be of Kafka 2.5
// or later.
func (c *Config) Open(ctx context.Context, address string) (net.Conn, error) {
	conn, err := c.Dial(ctx, address)
	if err != nil {
		return conn, err
	}
	if c.beginSASL == nil {
		return conn, nil
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	host, _, _ := net.SplitHostPort(address)
	begin := func(ctx context.Context) (sasl.Client, error) { return c.beginSASL(ctx, host) }
	authenticated, err := authn.Authenticate(ctx, conn, c.ClientID(), begin)
	if err != nil {
		conn.Close()
		return nil, err
	}
	return authenticated, nil
}
