package broker

import (
	"context"
	"net/http"

	"github.com/gracchus-mq/gracchus/broker/internal/control"
	"github.com/gracchus-mq/gracchus/config"
)

// This file lets a command, which runs in another process, reach the running broker on the same host.

// Renewal says what a listener did when the broker read its key store and its trust store again.
type Renewal struct {
	Listener string   `json:"listener"`
	Changed  bool     `json:"changed"`            // new connections get other certificates than before
	Problem  string   `json:"problem,omitempty"`  // why the new stores cannot be used; the old ones stay in use
	Warnings []string `json:"warnings,omitempty"` // what is wrong with the certificates that are in use
}

// RenewCertificates makes the running broker with these settings read the files of its key stores and
// trust stores again. It returns what each listener with TLS has done, sorted by name.
func RenewCertificates(ctx context.Context, settings *config.Settings) ([]Renewal, error) {
	done, err := control.RenewCertificates(ctx, settings)
	if err != nil {
		return nil, err
	}
	renewals := make([]Renewal, len(done))
	for i, r := range done {
		renewals[i] = Renewal(r)
	}
	return renewals, nil
}

// ErrNoLocalBroker says that no broker with the given settings runs on this host.
var ErrNoLocalBroker = control.ErrNoLocalBroker

// LocalTransport returns a way to send HTTP requests to the running broker with these settings, on the same
// host and without authentication. Only the operating system user that runs the broker, and root, can use it. The broker
// serves /healthz, /readyz and /safe-to-stop there, and /url, which returns the address of the web console.
func LocalTransport(settings *config.Settings) http.RoundTripper {
	return control.LocalTransport(settings)
}
