package broker

import (
	"context"

	"github.com/gracchus-mq/gracchus/admin/schemas"
	"github.com/gracchus-mq/gracchus/broker/internal/consoleclient"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/console"
	"github.com/gracchus-mq/gracchus/internal/release"
)

// startConsole adds the web console to the HTTP port, if the broker has one. The console is a Kafka client of the cluster, and
// connects on the first page view.
func (p *parts) startConsole(context.Context) error {
	if p.web == nil {
		return nil
	}
	cfg := p.consoleConfig()
	cfg.Trusts = p.web.Trusts       // which requests need no login
	cfg.Attempts = p.web.Attempts() // the port and the console share one limit of failed logins
	cfg.IsFromOwnHost = p.web.IsFromOwnHost
	webSettings := p.settings.Broker().Web
	cfg.Actions = webSettings.ConsoleActions
	// An action is a change of the cluster through the console. For an action without a login, the browser must address the console by
	// one of these names, as localhost, or by an IP address.
	cfg.ActionHosts = append([]string{webSettings.Host}, webSettings.Hosts...)
	var err error
	if cfg.Schemas, err = schemas.New(p.cfg.SchemaRegistry); err != nil {
		return err
	}
	cfg.Audit = p.audit
	p.console = console.New(cfg)
	p.budgets.Add(p.console.Budgets)
	p.web.SetConsole(p.console)
	return nil
}

func (p *parts) consoleConfig() console.Config {
	cfg := console.Config{BrokerID: p.id, Version: release.Describe(), Logger: p.logger}
	cfg.NotServing = func() error { return p.failover.Status().NotServing() }
	cfg.TopicDefaults = func() []config.Entry { return p.settings.DescribeTopic(nil) }
	cfg.HasMirrors = func() bool { return len(p.topics.Mirrors.All()) > 0 }
	cfg.ClusterName = func() string { return p.settings.Broker().ClusterName }
	if p.authorizer != nil {
		cfg.ACLs = p.authorizer.acls.Snapshot
	}
	// A "reading" is the state of the whole cluster, as the console reads it for a user's pages. Its size follows from the partitions.
	cfg.ReadingBytes = p.sizes.ConsoleReadingBytes()
	cfg.Partitions = func() int { return p.view.Snapshot().PartitionCount() }
	connector := &consoleclient.Connector{
		Settings:       p.settings,
		Env:            p.env,
		Listeners:      p.listeners,
		Certificates:   p.certificates,
		Authentication: p.authentication,
	}
	connector.Configure(&cfg)
	return cfg
}
