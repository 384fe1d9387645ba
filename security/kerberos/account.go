package kerberos

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/security/sasl"
)

// Env has the dependencies of an [Account]. A field with the zero value gets its default.
type Env struct {
	// Dial connects to a KDC. Default: TCP.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// HostNames returns the names of an address. Default: DNS and the hosts file.
	HostNames func(ctx context.Context, address string) ([]string, error)
	// Replays detects a client's token that is sent a second time. Accounts with the same keys accept the same tokens, so
	// accounts whose keys might be equal must share one cache. Default: a new cache.
	Replays *ReplayCache
	// Logger is for problems that do not stop authentication. Default: none.
	Logger *slog.Logger
}

// Account is a principal whose keys are in a keytab. It is safe for concurrent use.
type Account struct {
	conf      *conf
	name      principal
	keys      *keys
	rules     rules // turn the principals of clients into the short names that ACLs have
	kdcs      *kdcs
	hostNames func(ctx context.Context, address string) ([]string, error)
	logger    *slog.Logger
	replays   *ReplayCache

	mu       sync.Mutex           // not held during requests
	tgt      ticket               // the ticket-granting ticket
	services map[principal]ticket // the last ticket for each service, which is used when no KDC responds
}

// Open reads krb5.conf and the keytab of an account. It asks no KDC.
func Open(cfg config.Kerberos, env Env) (*Account, error) {
	conf, err := readConf(cfg.ConfFile)
	if err != nil {
		return nil, err
	}
	return open(cfg, conf, env)
}

func open(cfg config.Kerberos, conf *conf, env Env) (*Account, error) {
	name, err := parseName(cfg.Principal, conf.defaultRealm)
	if err != nil {
		return nil, err
	}
	rules, err := parseRules(conf.defaultRealm, cfg.Rules)
	if err != nil {
		return nil, fmt.Errorf("sasl.kerberos.principal.to.local.rules: %w", err)
	}
	path := keytabPath(cmp.Or(cfg.KeyTab, conf.keytab))
	if path == "" {
		return nil, fmt.Errorf("the Kerberos principal %s has no keytab: set the option keyTab, or default_keytab_name in krb5.conf", name)
	}
	keys, err := openKeys(path, name, conf.acceptedEncryptions)
	if err != nil {
		return nil, err
	}
	if env.Dial == nil {
		var dialer net.Dialer
		env.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			return dialer.DialContext(ctx, "tcp", address)
		}
	}
	if env.HostNames == nil {
		env.HostNames = net.DefaultResolver.LookupAddr
	}
	env.Replays = cmp.Or(env.Replays, NewReplayCache())
	env.Logger = cmp.Or(env.Logger, slog.New(slog.DiscardHandler))
	return &Account{
		conf:      conf,
		name:      name,
		keys:      keys,
		rules:     rules,
		kdcs:      &kdcs{conf: conf, dial: env.Dial},
		hostNames: env.HostNames,
		logger:    env.Logger,
		replays:   env.Replays,
		services:  map[principal]ticket{},
	}, nil
}

// keytabPath removes the type that may stand before the path, as in "FILE:/etc/krb5.keytab".
func keytabPath(path string) string {
	for _, kind := range []string{"ANY:FILE:", "FILE:"} {
		if len(path) >= len(kind) && strings.EqualFold(path[:len(kind)], kind) {
			return path[len(kind):]
		}
	}
	return path
}

// NewClient returns the client's side of an exchange with a service on a host. host is the name or the
// address that the connection was made to.
func (a *Account) NewClient(ctx context.Context, service, host string) (sasl.Client, error) {
	host = a.fullName(ctx, host)
	target := principal{First: service, Host: host, Realm: a.conf.realmOf(host, a.name.Realm)} // service/host@REALM
	t, err := a.serviceTicket(ctx, target)
	if err != nil {
		return nil, err
	}
	return newInitiator(a.name, t)
}

// fullName returns the name that a host has in its Kerberos principal. As in Java, an IP address gets its name from a reverse
// DNS lookup. A name without a domain is first resolved to an address for that. If DNS has no answer, the host stays as it is.
func (a *Account) fullName(ctx context.Context, host string) string {
	host = strings.ToLower(strings.TrimSuffix(host, "."))
	isAddress := net.ParseIP(host) != nil
	if !isAddress && strings.Contains(host, ".") {
		return host
	}
	address := host
	if !isAddress {
		found, err := net.DefaultResolver.LookupHost(ctx, host)
		if err != nil {
			return host
		}
		address = found[0]
	}
	names, err := a.hostNames(ctx, address)
	if err != nil {
		return host
	}
	for _, name := range names {
		name = strings.ToLower(strings.TrimSuffix(name, "."))
		// For an address, take the first name. For a name such as kafka1, take only its longer form, such as kafka1.example.com.
		if isAddress || strings.HasPrefix(name, host+".") {
			return name
		}
	}
	return host
}

// NewServer returns the server's side of an exchange.
func (a *Account) NewServer() sasl.Server { return &server{account: a} }
