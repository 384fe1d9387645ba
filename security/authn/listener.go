// Package authn does SASL authentication. It holds the mechanisms that a listener offers to clients,
// and it authenticates this broker to other brokers. Its API may change in any release.
package authn

import (
	"errors"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/java/jaas"
	"github.com/gracchus-mq/gracchus/security/kerberos"
	"github.com/gracchus-mq/gracchus/security/oauth"
	"github.com/gracchus-mq/gracchus/security/sasl"
	"github.com/gracchus-mq/gracchus/security/scram"
)

// Config has what the mechanisms of a listener need.
type Config struct {
	Listener string // its name
	SASL     config.SASL
	Users    *scram.Users // for SCRAM
	// Token finds a delegation token for SCRAM, see [scram.ServerConfig]. nil means that there are none.
	Token    func(m scram.Mechanism, id string) (scram.Token, bool)
	OAuth    oauth.Validator   // for OAUTHBEARER
	Kerberos *kerberos.Account // for GSSAPI
}

// Listener holds the SASL mechanisms of one listener. It is safe for concurrent use.
type Listener struct {
	settings config.SASL
	names    []string
	servers  map[string]func() (sasl.Server, error) // by mechanism; each call creates the server's side of one authentication
}

// New returns the mechanisms of a listener.
func New(cfg Config) (*Listener, error) {
	l := &Listener{settings: cfg.SASL, servers: map[string]func() (sasl.Server, error){}}
	for _, m := range cfg.SASL.Mechanisms {
		server, err := serverOf(cfg, m)
		if err != nil {
			return nil, fmt.Errorf("listener %s: mechanism %s: %w", cfg.Listener, m.Name, err)
		}
		l.names = append(l.names, m.Name)
		l.servers[m.Name] = server
	}
	return l, nil
}

func serverOf(cfg Config, m config.Mechanism) (func() (sasl.Server, error), error) {
	switch m.Name {
	case sasl.Plain:
		// As in Kafka, the JAAS configuration lists the users as options of the form user_alice="password".
		users := func(name string) (password string, ok bool) { return jaas.Option(m.Logins, jaas.Plain, "user_"+name) }
		return func() (sasl.Server, error) { return sasl.NewPlainServer(users), nil }, nil
	case scram.SHA256.String(), scram.SHA512.String():
		mechanism, err := scram.ParseMechanism(m.Name)
		server := scram.ServerConfig{Mechanism: mechanism, Users: cfg.Users, Token: cfg.Token}
		return func() (sasl.Server, error) { return scram.NewServer(server), nil }, err
	case oauth.Mechanism:
		return func() (sasl.Server, error) { return oauth.NewServer(cfg.OAuth), nil }, nil
	case kerberos.Mechanism:
		return func() (sasl.Server, error) { return cfg.Kerberos.NewServer(), nil }, nil
	}
	return nil, errUnknown
}

// Mechanisms returns the names of the mechanisms.
func (l *Listener) Mechanisms() []string { return l.names }

// Begin begins an authentication. mechanism must be one of Mechanisms.
func (l *Listener) Begin(mechanism string) (sasl.Server, error) { return l.servers[mechanism]() }

// ErrNoPasswords means that no mechanism of a listener uses passwords.
var ErrNoPasswords = errors.New("no mechanism with a password is enabled: PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512")

// CheckPassword returns nil if a client could authenticate with this name and password. It is for HTTP clients, which send a
// password and do not speak SASL. It plays both sides of an authentication in memory, with each mechanism that uses passwords,
// until one succeeds.
func (l *Listener) CheckPassword(user, password string) error {
	lastErr := ErrNoPasswords
	for _, name := range l.names {
		var client sasl.Client
		if name == sasl.Plain {
			client = sasl.NewPlainClient(user, password)
		} else if m, err := scram.ParseMechanism(name); err == nil {
			client = scram.NewClient(scram.ClientConfig{Mechanism: m, User: user, Password: password})
		} else {
			continue
		}
		server, err := l.Begin(name)
		if err == nil {
			err = runExchange(client, server)
		}
		if err == nil {
			return nil
		}
		lastErr = err
	}
	return lastErr
}

func runExchange(client sasl.Client, server sasl.Server) error {
	var response []byte
	for {
		token, _, err := client.Step(response)
		if err != nil {
			return err
		}
		var done bool
		response, done, err = server.Step(token)
		if err != nil {
			return err
		}
		if done {
			return nil
		}
	}
}

// MaxSession returns the longest time for which an authentication with this mechanism stays valid. 0 means no limit.
func (l *Listener) MaxSession(mechanism string) time.Duration {
	m, _ := l.settings.Mechanism(mechanism)
	return m.MaxSession
}

// MaxPacket returns the size of the largest packet that a client may send before it has authenticated.
func (l *Listener) MaxPacket() int { return int(l.settings.MaxTokenBytes) }
