package console

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/schemas"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/security/audit"
	"github.com/gracchus-mq/gracchus/security/authlimit"
)

// Config has what the console needs from the broker.
type Config struct {
	// Connect returns a client of the cluster that has logged in as a user. Without a user name it connects without a login. The error
	// wraps ErrLogin if the name or the password is wrong. Connect must give the client ClientOptions, a dial function from Dialer,
	// and the options in its parameter.
	Connect func(ctx context.Context, user, password string, options ...kgo.Opt) (*kgo.Client, error)
	// Authenticate checks the password of a session again, before each page. The error wraps ErrLogin if the
	// user was deleted or has another password. It is required with Logins.
	Authenticate func(user, password string) error
	// Trusts reports whether a request is trusted. If the field Open is set, a trusted request needs no login. Nil trusts all
	// requests.
	Trusts func(*http.Request) bool
	// IsFromOwnHost reports whether a request comes from the broker's host, and through no proxy. Without a login, only such requests
	// may change users, ACLs, quotas and the settings of brokers. Nil accepts all requests.
	IsFromOwnHost func(*http.Request) bool
	// NotServing returns why this broker serves no clients, or nil if it does. It is optional.
	NotServing func() error
	// Open serves trusted requests without a login. Their pages show what an unauthenticated client is allowed to see.
	Open bool
	// Logins lets users log in with a name and a password.
	Logins bool
	// Actions lets users change the cluster. A user without a login must address the console as localhost, by an IP
	// address, or by one of the ActionHosts. That prevents DNS rebinding, in which a foreign site points its own name to this host.
	Actions     bool
	ActionHosts []string
	// Attempts limits failed logins. It is optional: without it the console has its own limit.
	Attempts *authlimit.Limit
	BrokerID int32  // the id of the broker that serves the console
	Version  string // the version of that broker
	Logger   *slog.Logger
	// Schemas decodes messages. It is optional, and Close closes it.
	Schemas *schemas.Registry
	// Audit is the audit log. Each action is logged both to its file and to Logger. It is optional.
	Audit *audit.Log
	// TopicDefaults returns the default settings of topics. The console needs it because DescribeConfigs leaves out some
	// defaults, such as that of retention.ms. It is optional.
	TopicDefaults func() []config.Entry
	// HasMirrors reports whether the cluster has a mirror. It is optional.
	HasMirrors func() bool
	// ClusterName returns the name of the cluster, or "". Address returns the advertised address of this broker, which is
	// shown if the cluster has no name. Both are optional.
	ClusterName, Address func() string
	// ACLs returns the ACLs of this broker. Some rights of a user cannot be found out with a Kafka request. For those, the ACLs
	// decide which buttons are shown. It is optional.
	ACLs func() *acl.Snapshot
	// ReadingBytes limits the memory for readings of the whole cluster. Partitions returns the number of partitions in the cluster,
	// from which the size of a reading is estimated. Both are optional.
	ReadingBytes int64
	Partitions   func() int
}

// setDefaults fills in optional fields, so that the console need not check them for nil.
func (cfg *Config) setDefaults() {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Trusts == nil {
		cfg.Trusts = func(*http.Request) bool { return true }
	}
	if cfg.IsFromOwnHost == nil {
		cfg.IsFromOwnHost = func(*http.Request) bool { return true }
	}
	if cfg.NotServing == nil {
		cfg.NotServing = func() error { return nil }
	}
	if cfg.Partitions == nil {
		cfg.Partitions = func() int { return 0 }
	}
}

// ErrLogin means that a user name or a password is wrong.
var ErrLogin = errors.New("the user name or the password is wrong")

// ClientOptions returns the options for clients of the console. They give up soon, because a person
// waits.
func ClientOptions() []kgo.Opt {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.OffsetFetch.Int16(), 9) // later versions name topics only by their ids
	return []kgo.Opt{
		kgo.MaxVersions(versions),
		kgo.ClientID(protocol.ConsoleClientID),
		admin.OwnSoftware(),
		kgo.DisableClientMetrics(),
		kgo.RequestRetries(2),
		kgo.BrokerMaxReadBytes(1 << 30),   // a message can be as large as its topic allows
		kgo.RetryTimeout(3 * time.Second), // longer than responseTimeout, so that another broker is asked
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }),
		kgo.RequestTimeoutOverhead(responseTimeout),
		kgo.MetadataMinAge(time.Second), // pages show topics and leaders that are at most a second old
	}
}
