package dialer

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/java/jaas"
	"github.com/gracchus-mq/gracchus/internal/java/properties"
)

// ConnectError says why a client cannot use a broker, and what to do.
type ConnectError struct {
	Address string
	Text    string
	Err     error // the cause, which Text contains or replaces
}

func (e *ConnectError) Error() string { return e.Text }

func (e *ConnectError) Unwrap() error { return e.Err }

// ErrSilent is the error of a broker that has sent nothing on a new connection. Its text follows "the broker at ADDRESS".
var ErrSilent = errors.New("accepts connections, but does not respond")

const silentAdvice = ": it hangs, or clients have reached a limit such as max.connections; read its log"

// Explain returns why the first requests to a broker failed.
func (c *Config) Explain(ctx context.Context, address string, err error) error {
	return &ConnectError{Address: address, Text: c.reason(ctx, address, err), Err: err}
}

// reason returns the text for Explain. If err does not tell enough by itself, reason connects again to probe what kind of
// listener is at the address, and compares that with the client's settings.
func (c *Config) reason(ctx context.Context, address string, err error) string {
	var dns *net.DNSError
	switch {
	case errors.As(err, &dns):
		return fmt.Sprintf("the address of the broker %s cannot be found (%v): check the host name", address, dns)
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Sprintf("no broker listens at %s: start one, or name another with %s", address, c.serversOrigin)
	case errors.Is(err, ErrSilent):
		return fmt.Sprintf("the broker at %s %v%s", address, ErrSilent, silentAdvice)
	}
	l, probeErr := c.Probe(ctx, address)
	if probeErr != nil {
		if errors.Is(probeErr, os.ErrDeadlineExceeded) || errors.Is(probeErr, context.DeadlineExceeded) {
			return fmt.Sprintf("%s does not respond: the address is wrong, or a firewall is in between", address)
		}
		return fmt.Sprintf("no connection to the broker at %s: %v", address, probeErr)
	}
	if mismatch := c.mismatch(l); mismatch != "" {
		return fmt.Sprintf("the broker at %s %s", address, mismatch)
	}
	var refused *kerr.Error
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return fmt.Sprintf("the broker at %s: %v; set ssl.truststore.location to a file with the certificate of its CA", address, err)
	case isAlert(err):
		return fmt.Sprintf("the broker at %s refuses the TLS connection (%v): "+
			"it may want a certificate of the client, in ssl.keystore.location", address, err)
	case c.beginSASL != nil && errors.As(err, &refused) && refused == kerr.SaslAuthenticationFailed:
		return fmt.Sprintf("the broker at %s refuses the authentication%s with %s: %v%s",
			address, c.user(), c.Settings.Login.Name, err, c.EncodingHint("sasl.jaas.config"))
	}
	return fmt.Sprintf("the broker at %s: %v", address, err)
}

// EncodingHint returns advice to append to an error, if one of the properties looks like UTF-8 that was read as
// ISO 8859-1. Otherwise it returns "". The advice never shows the value, which may be a password.
func (c *Config) EncodingHint(names ...string) string {
	for _, name := range names {
		if _, misread := properties.ReadAsUTF8(c.Settings.Property(name)); misread {
			return "; " + name + " seems to be UTF-8, but a properties file without a byte order mark is read as ISO 8859-1, " +
				`as Kafka's tools read it: save it as UTF-8 with a byte order mark, or write ä as \u00e4`
		}
	}
	return ""
}

// mismatch says which of the client's settings does not fit the probed listener, or returns "". The text follows
// "the broker at ADDRESS".
func (c *Config) mismatch(l Listener) string {
	useTLS := c.tls != nil
	useSASL := c.beginSASL != nil
	advice := "; set security.protocol=" + l.Protocol()
	if len(l.Mechanisms) > 0 && !useSASL {
		advice += ", sasl.mechanism and sasl.jaas.config"
	}
	advice += " in " + c.settingsOrigin
	names := slices.Sorted(slices.Values(l.Mechanisms))
	switch {
	case l.Silent:
		return ErrSilent.Error() + silentAdvice
	case l.Closes:
		return "closes connections without a response: check the port, and whether this machine has reached max.connections.per.ip"
	case !l.Kafka && !l.TLS:
		return "does not speak Kafka's protocol: check the port"
	case l.TLS && !useTLS:
		return "uses TLS" + advice
	case !l.TLS && useTLS:
		return "does not use TLS" + advice
	case !l.Kafka:
		return "" // both use TLS, but the probe got no further; the listener probably wants a client certificate
	case len(names) > 0 && !useSASL:
		return "wants clients to authenticate with " + strings.Join(names, " or ") + advice
	case len(names) == 0 && useSASL:
		return "does not use SASL" + advice
	case useSASL && !slices.Contains(names, c.Settings.Login.Name):
		return fmt.Sprintf("accepts authentication with %s, not with %s; set sasl.mechanism",
			strings.Join(names, " or "), c.Settings.Login.Name)
	}
	return ""
}

func (c *Config) user() string {
	const anyModule = ""
	for _, option := range []string{"username", "principal"} {
		if name, ok := jaas.Option(c.Settings.Login.Logins, anyModule, option); ok {
			return " of " + name
		}
	}
	return ""
}
