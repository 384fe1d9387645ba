package zookeeper

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/broker/internal/hostenv"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// securityPaths are the znodes that hold users, ACLs and the settings of brokers.
var securityPaths = []string{"/config/users", zkmeta.LiteralACLsPath, zkmeta.PrefixedACLsPath, "/config/brokers", "/delegation_token/tokens"}

// probeTimeout is the time limit for the check of one ZooKeeper.
const probeTimeout = 10 * time.Second

// OpenToAll returns the addresses of the ZooKeepers in which a client without credentials can change the
// users or ACLs of a broker, or "" if there is none. It changes nothing.
//
// The broker's settings do not show this, because zookeeper.set.acl does not protect older znodes. The znodes' own ACLs are not enough
// either, because a server can demand authentication even for unprotected znodes. OpenToAll therefore connects without credentials,
// and reads the znodes' ACLs over that connection.
func OpenToAll(ctx context.Context, env hostenv.Env, cfg *config.Broker) string {
	if !cfg.Authorizer.Enabled && !usesSCRAM(cfg) { // the broker uses neither the ACLs nor the passwords in ZooKeeper
		return ""
	}
	var open []string
	// The authorizer may keep the ACLs in a second ZooKeeper.
	for _, z := range []*config.ZooKeeper{&cfg.ZooKeeper, cfg.Authorizer.ZooKeeper} {
		if z != nil && isOpen(ctx, env, *z) {
			address := strings.Join(z.Servers, ",") + z.Chroot
			if z.Embedded {
				address = z.EmbeddedListen
			}
			open = append(open, address)
		}
	}
	return strings.Join(open, " and ")
}

func usesSCRAM(cfg *config.Broker) bool {
	for _, listener := range cfg.SASL {
		for _, name := range []string{"SCRAM-SHA-256", "SCRAM-SHA-512"} {
			if _, ok := listener.Mechanism(name); ok {
				return true
			}
		}
	}
	return false
}

// isOpen reports whether a client without credentials can change users or ACLs in one ZooKeeper.
func isOpen(ctx context.Context, env hostenv.Env, z config.ZooKeeper) bool {
	if z.Embedded {
		host, port, err := net.SplitHostPort(z.EmbeddedListen)
		switch {
		case err != nil: // it listens on no TCP address, so only the broker's own system user gets in
			return false
		case z.LoginRequired:
			return false
		case port == "0": // the system has chosen the port, which is not known here, so judge by the settings alone
			return !z.SetACL
		case host == "" || net.ParseIP(host).IsUnspecified(): // it listens on all addresses
			host = "localhost"
		}
		z.Servers = []string{net.JoinHostPort(host, port)}
	}
	// Connect as a stranger would: without a password, and without a client certificate.
	z.Login = nil
	if z.TLS != nil {
		anonymous := *z.TLS
		anonymous.KeyStore = config.Store{}
		z.TLS = &anonymous
	}
	silent := env.WithLogger(slog.New(slog.DiscardHandler))
	cfg, err := SessionConfig(silent, z, nil) // nil: connect to z.Servers, even if ZooKeeper is embedded
	return err == nil && canWrite(ctx, cfg)
}

// canWrite reports whether everybody may change one of securityPaths. It is false if ZooKeeper refuses
// the connection.
func canWrite(ctx context.Context, cfg session.Config) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	connectOnlyOnce(&cfg, cancel)
	var reads []session.Op
	for _, path := range securityPaths {
		reads = append(reads, session.GetACL(cfg.Chroot+path))
	}
	cfg.Chroot = "" // a session would create its chroot, and the check must change nothing
	client, err := session.New(cfg)
	if err != nil {
		return false
	}
	if err := client.Start(ctx); err != nil {
		return false
	}
	defer func() { _ = client.Stop(ctx) }() // if this fails, the session expires by itself
	const currentSession = 0                // in place of a session id
	for _, r := range client.Do(ctx, currentSession, reads...) {
		for _, a := range r.ACL {
			allowsMoreThanRead := a.Perms&^zkproto.PermRead != 0
			if a.Scheme == "world" && allowsMoreThanRead {
				return true
			}
		}
	}
	return false
}

// connectOnlyOnce makes a session call giveUp instead of reconnecting. A server that wants credentials closes the connection, and its
// log should get only one such refusal.
func connectOnlyOnce(cfg *session.Config, giveUp func()) {
	var connected atomic.Bool
	dial := cfg.Dial
	cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		if connected.Load() {
			giveUp()
			return nil, errors.New("the connection was closed")
		}
		conn, err := dial(ctx, address)
		connected.Store(err == nil)
		return conn, err
	}
}

// ExposureCheck logs a warning if OpenToAll finds something. It runs in the background while the broker starts.
type ExposureCheck struct{ running async.Group }

// StartExposureCheck begins the check. The broker must have created its znodes.
func StartExposureCheck(env hostenv.Env, cfg *config.Broker) *ExposureCheck {
	c := &ExposureCheck{}
	c.running.Go(func(ctx context.Context) {
		if open := OpenToAll(ctx, env, cfg); open != "" {
			env.Logger.Warn("ZooKeeper is open: everybody who can connect to it, such as any user of its machine, "+
				"can change passwords and ACLs; "+
				"make ZooKeeper require authentication, or protect the znodes with zookeeper.set.acl=true (docs/guides/security.md)",
				"zookeeper", open)
		}
	})
	return c
}

// Stop ends the check and waits for it.
func (c *ExposureCheck) Stop(context.Context) error {
	c.running.Stop()
	return nil
}
