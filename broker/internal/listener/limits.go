package listener

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"

	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/security/quota"
)

// Limits applies the limits on the number and the rate of connections. It is safe for concurrent use.
type Limits struct {
	Settings *config.Settings
	Rates    *quota.Connections // limits the rate of new connections; the server itself limits their number
	Logger   *slog.Logger

	// updating serialises the calls of Update. They look up host names, which takes a while. Without the lock, an older call could
	// finish last, and bring back old limits.
	updating sync.Mutex
}

// Initial applies the rates of n, and returns the limits for a new server.
func (l *Limits) Initial(ctx context.Context, n config.Network) (server.Limits, error) {
	l.Rates.SetRates(connectionRates(n))
	return connectionLimits(ctx, n, net.DefaultResolver.LookupNetIP)
}

// Update applies the current settings to a server. If they are not valid, the old limits stay.
func (l *Limits) Update(srv *server.Server) {
	l.updating.Lock()
	defer l.updating.Unlock()
	cfg := l.Settings.Broker()
	lookupTimeout := cfg.ZooKeeper.SessionTimeout // the lookups of host names have no setting of their own
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	limits, err := connectionLimits(ctx, cfg.Network, net.DefaultResolver.LookupNetIP)
	if err != nil {
		l.Logger.Error("the new connection limits are not valid; the old ones stay in force", "err", err)
		return
	}
	srv.SetLimits(limits)
	l.Rates.SetRates(connectionRates(cfg.Network))
}

// limitOf converts a setting for the server's fields MaxConnections and MaxPerIP. A setting of 0 allows no connection. These two
// fields express that with a negative number, because their zero value means no limit.
func limitOf(limit int32) int {
	if limit == 0 {
		return -1
	}
	return int(limit)
}

// connectionLimits converts the settings to the server's limits. The limit of a host name applies
// to one address, the first that Java would use: an IPv4 address if there is one.
func connectionLimits(ctx context.Context, n config.Network, find hostenv.Lookup) (server.Limits, error) {
	limits := server.Limits{
		MaxConnections: limitOf(n.MaxConnections), MaxPerIP: limitOf(n.MaxConnectionsPerIP),
		MaxPerIPOverrides: map[string]int{}, MaxPerListener: map[string]int{},
	}
	// The two maps need no conversion: an entry of 0 allows no connection, as in the settings.
	for listener, limit := range n.MaxPerListener {
		limits.MaxPerListener[listener] = int(limit)
	}
	for host, limit := range n.MaxPerIPOverrides {
		address, err := hostenv.AddressOf(ctx, host, find)
		if err != nil {
			return limits, fmt.Errorf("max.connections.per.ip.overrides: %q has no address: %w", host, err)
		}
		limits.MaxPerIPOverrides[address.String()] = int(limit)
	}
	return limits, nil
}

func connectionRates(n config.Network) quota.Rates {
	return quota.Rates{Total: n.MaxRate, Listeners: n.MaxRatePerListener}
}
