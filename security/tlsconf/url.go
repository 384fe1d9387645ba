package tlsconf

import (
	"crypto/tls"
	"net/url"

	"github.com/gracchus-mq/gracchus/config"
)

// ForURL returns the TLS configuration of a client that connects to the server of the URL address. If there are no settings or
// no URL, it returns nil, which makes Go use its default configuration.
func ForURL(settings *config.TLS, address string) (*tls.Config, error) {
	if settings == nil || address == "" {
		return nil, nil
	}
	u, err := url.Parse(address)
	if err != nil {
		return nil, err
	}
	const betweenBrokers = false
	endpoint, err := New(*settings, betweenBrokers)
	if err != nil {
		return nil, err
	}
	return endpoint.Client(u.Hostname()), nil
}
