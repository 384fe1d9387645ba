package broker

import (
	"context"
	"crypto/tls"
)

// loadCertificates reads the key stores and trust stores, and gives the HTTP port its certificate.
// Browsers and Prometheus need no client certificate, whatever the listener asks of its clients.
func (p *parts) loadCertificates(context.Context) error {
	if err := p.certificates.Load(p.configs.OnBrokerChange); err != nil {
		return err
	}
	if endpoint := p.certificates.Get(p.cfg.Web.TLS); p.web != nil && endpoint != nil {
		p.web.SetTLS(func() *tls.Config {
			c := endpoint.Server().Clone()
			c.ClientAuth = tls.NoClientCert
			return c
		})
	}
	return nil
}

// followListeners begins to apply changes of the listeners. Those since the start are applied soon.
func (p *parts) followListeners(context.Context) error {
	p.listeners.Follow(p.server, p.registration)
	p.configs.Watcher().ReloadAll()
	return nil
}
