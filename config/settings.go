package config

import (
	"maps"
	"math"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/config/internal/passwords"
)

// Settings keeps the properties of a broker in three layers: the static one from the start, and two dynamic ones from
// ZooKeeper, for the whole cluster and for this broker. Each layer overrides those before it. The result is a snapshot
// of the type [Broker], which is replaced whenever a layer changes. All methods are safe for concurrent use.
type Settings struct {
	mu     sync.Mutex // held while a layer is replaced
	layers atomic.Pointer[layers]

	// Passwords in ZooKeeper are encrypted with a secret. encoder has the present secret, and oldEncoder the previous one. Each is
	// nil if that secret is not configured.
	encoder, oldEncoder *passwords.Encoder

	// checks are the functions that AddCheck has registered to validate a dynamic change. mu guards them.
	checks []func(current, next *Broker) error
}

// layers has all layers and their result. It never changes once it is stored in Settings: a change stores a modified copy.
type layers struct {
	static           map[string]string // server.properties and overrides
	lowered          []string          // the entries of static that are only defaults for a small cluster, as name=value
	cluster          map[string]string // /config/brokers/<default>
	broker           map[string]string // /config/brokers/<id>
	java             JVM               // the options of Kafka's Java process, read from the environment at the start
	id               *int32            // the id that was read or generated, if broker.id was not given
	listenersAreOpen bool              // whether OpenListeners was called
	effective        map[string]string // all layers merged, but open listeners keep their own properties
	values           values            // the broker properties of effective, parsed
	current          *Broker           // the snapshot, built from effective
}

// Broker returns the current snapshot.
func (s *Settings) Broker() *Broker { return s.layers.Load().current }

// SetBrokerID sets the id that was read or generated because broker.id was not given.
// DescribeConfigs still shows broker.id as it was given, as in Kafka.
func (s *Settings) SetBrokerID(id int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := *s.layers.Load()
	next.id = &id
	current := *next.current
	current.ID = id
	next.current = &current
	s.layers.Store(&next)
}

// OpenListeners returns the snapshot for the listeners that are about to open. Some properties of a listener cannot change
// while it is open. From this call on, they keep their values in all later snapshots.
func (s *Settings) OpenListeners() *Broker {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := *s.layers.Load()
	next.listenersAreOpen = true
	s.layers.Store(&next)
	return next.current
}

// throttles returns the rate limits of replication. As in Kafka, only the dynamic layers can set them.
func (l *layers) throttles() Throttles {
	rate := func(name string) int64 {
		for _, layer := range []map[string]string{l.broker, l.cluster} {
			if value, given := layer[name]; given {
				if n, err := strconv.ParseInt(trim(value), 10, 64); err == nil {
					return n
				}
			}
		}
		return math.MaxInt64
	}
	return Throttles{
		Leader:   rate("leader.replication.throttled.rate"),
		Follower: rate("follower.replication.throttled.rate"),
		Moves:    rate("replica.alter.log.dirs.io.max.bytes.per.second"),
	}
}

func (l *layers) merged() map[string]string {
	merged := maps.Clone(l.static)
	override(merged, l.cluster)
	override(merged, l.broker)
	return merged
}
