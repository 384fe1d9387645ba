package broker

import (
	"context"
	"crypto/tls"
)

// loadCertificates reads the key stores and trust stores of all listeners. If the HTTP port for the console and the metrics has
// TLS, it also gives that port its certificate.
func (p *parts) loadCertificates(context.Context) error {
	if err := p.certificates.Load(p.configs.OnBrokerChange); err != nil {
		return err
	}
	endpoint := p.certificates.Get(p.cfg.Web.TLS) // Web.TLS names the TLS settings that the HTTP port uses
	if p.web != nil && endpoint != nil {
		p.web.SetTLS(func() *tls.Config {
			c := endpoint.Server().Clone()
			// Browsers and Prometheus need no certificate, even if these settings demand one of Kafka clients.
			c.ClientAuth = tls.NoClientCert
			return c
		})
	}
	return nil
}

func (p *parts) bindListeners(ctx context.Context) error { return p.listeners.Bind(ctx, p.cfg) }

func (p *parts) openKerberos(context.Context) error { return p.authentication.OpenKerberos(p.cfg) }

func (p *parts) openOAuth(ctx context.Context) error { return p.authentication.OpenOAuth(ctx, p.cfg) }

// followListeners begins to apply dynamic changes of the listeners to the server, and to the broker's registration in
// ZooKeeper. It reloads the configuration, so that changes made during the start are applied too.
func (p *parts) followListeners(context.Context) error {
	p.listeners.Follow(p.server, p.registration)
	p.configs.Watcher().ReloadAll()
	return nil
}
