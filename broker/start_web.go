package broker

import (
	"context"

	"github.com/gracchus-mq/gracchus/broker/control"
	"github.com/gracchus-mq/gracchus/broker/web"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/telemetry/metrics"
)

// startWeb opens the HTTP port. It is the first step of the start, so that operators can see what the broker does while it
// starts and stops.
func (p *parts) startWeb(ctx context.Context) error {
	p.metrics = &metrics.Registry{}
	p.metrics.Add(func(w *metrics.Writer) { writeState(w, p.health.State()) })
	if p.cfg.Web.Off {
		return nil
	}
	p.metrics.Add(web.WriteProcess)
	port := web.New(web.Config{
		Settings:  p.cfg.Web,
		Identity:  web.IdentityOf(p.cfg),
		Listen:    p.env.Listen,
		Metrics:   p.metrics,
		Health:    p.health,
		Login:     p.authentication.CheckPassword,
		Producers: &p.producers,
		Logger:    p.logger,
	})
	if err := port.Start(ctx); err != nil {
		if !p.cfg.Web.AnyPort { // the operator has configured an address, so the broker must not start without it
			return err
		}
		p.logger.Warn("there are no metrics and no console, because their port cannot be opened", "err", err)
		return nil
	}
	p.web = port
	return nil
}

// setWebNames tells the HTTP port the host names by which others know this broker. The port then accepts requests that are
// addressed to these names.
func (p *parts) setWebNames(endpoints []config.Listener) {
	if p.web == nil {
		return
	}
	var names []string
	for _, e := range endpoints {
		names = append(names, e.Host)
	}
	p.web.SetNames(names...)
}

// startControl opens the socket for commands of this host's administrator.
func (p *parts) startControl(context.Context) error {
	// p.web may be nil. Its method URL returns "" then.
	p.control = control.Start(control.Config{
		Env: p.env, Store: p.store, Health: p.health, ConsoleURL: p.web.URL, Certificates: p.certificates,
	})
	return nil
}
