package groupconfig

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The assignors of consumer groups.
const (
	Uniform = "uniform"
	Range   = "range"
)

// Sticky is the only assignor of streams groups.
const Sticky = "sticky"

// DefaultDeadLetterPrefix begins the names of dead letter topics. gracchus group create-queue adds the group's name.
const DefaultDeadLetterPrefix = "dlq."

// Broker has the settings of a broker for consumer groups, share groups, streams groups, and transactions of version 2.
type Broker struct {
	Defaults    Settings // of a group without settings of its own
	Consumer    ConsumerGroups
	Share       ShareGroups
	Streams     StreamsGroups
	State       ShareState
	DeadLetters DeadLetters

	// A broker that adds a partition to a transaction tries again while the previous transaction ends.
	AddPartitionsBackoff    time.Duration // between two attempts
	AddPartitionsBackoffMax time.Duration // for all attempts

	// Warnings names the properties that contradict each other, and what the broker does instead.
	Warnings []string

	limits map[string]limit // the default and the bounds of each numeric setting of groups, by the setting's name
}

// ConsumerGroups has the settings that are the same for all consumer groups.
type ConsumerGroups struct {
	Enabled      bool // group.coordinator.rebalance.protocols has consumer
	MaxSize      int32
	Assignors    []string // Uniform, Range or both; the first is the default
	Upgrade      bool     // a classic group with members may become a consumer group
	Downgrade    bool     // a consumer group with members may become a classic group
	RegexRefresh time.Duration
}

// ShareGroups has the settings that are the same for all share groups.
type ShareGroups struct {
	MaxSize         int32
	MaxSessions     int32         // on this broker
	InitializeRetry time.Duration // between two attempts to initialize a share-partition
	MemoryBytes     int64         // of sessions and share-partitions; 0 means a fraction of the heap limit
}

// StreamsGroups has the settings that are the same for all streams groups.
type StreamsGroups struct {
	Enabled bool // group.coordinator.rebalance.protocols has streams
	MaxSize int32
}

// ShareState has the settings of the share coordinator and of its topic, __share_group_state.
type ShareState struct {
	Partitions           int32
	ReplicationFactor    int16
	MinISR               int32
	SegmentBytes         int32
	Codec                int8 // a record.Codec
	LoadBufferBytes      int32
	WriteTimeout         time.Duration
	UpdatesPerSnapshot   int32
	PruneInterval        time.Duration
	ColdSnapshotInterval time.Duration
	MemoryBytes          int64 // 0 means a fraction of the heap limit
}

// DeadLetters has the rules for dead letter topics.
type DeadLetters struct {
	Prefix     string // of their names
	AutoCreate bool
}

// limit has the three broker properties that belong to one numeric setting of groups. A group that has a value of its own must
// stay between min and max.
type limit struct{ byDefault, min, max int64 }

// clamp returns the number between the bounds that is nearest to n.
func (l limit) clamp(n int64) int64 { return max(min(n, l.max), l.min) }

// DefaultBroker returns the settings of a broker that has no properties.
func DefaultBroker() *Broker { return NewBroker(nil) }

// NewBroker reads the properties of a broker. Package config has checked each value by itself.
//
// Values that contradict each other do not stop the start, because Kafka 3.9 starts with them. If
// the operator sets a default outside of its bounds, the bound is moved to that value, and Warnings says so.
func NewBroker(properties map[string]string) *Broker {
	p := values(properties)
	protocols := strings.Split(p.text("group.coordinator.rebalance.protocols", "consumer,streams"), ",")
	b := &Broker{
		Consumer: ConsumerGroups{
			Enabled:      slices.Contains(protocols, "consumer"),
			MaxSize:      int32(p.number("group.consumer.max.size", math.MaxInt32)),
			RegexRefresh: millis(p.number("group.consumer.regex.refresh.interval.ms", 600000)),
		},
		Share: ShareGroups{
			MaxSize:         int32(p.number("group.share.max.size", 200)),
			MaxSessions:     int32(p.number("group.share.max.share.sessions", 2000)),
			InitializeRetry: millis(p.number("group.share.initialize.retry.interval.ms", 30000)),
			MemoryBytes:     p.number("gracchus.share.memory.bytes", 0),
		},
		Streams: StreamsGroups{
			Enabled: slices.Contains(protocols, "streams"),
			MaxSize: int32(p.number("group.streams.max.size", math.MaxInt32)),
		},
		State: shareStateOf(p),
		DeadLetters: DeadLetters{
			Prefix:     p.text(prefixProperty, DefaultDeadLetterPrefix),
			AutoCreate: p.text("errors.deadletterqueue.auto.create.topics.enable", "false") == "true",
		},
		AddPartitionsBackoff:    millis(p.number("add.partitions.to.txn.retry.backoff.ms", 20)),
		AddPartitionsBackoffMax: millis(p.number("add.partitions.to.txn.retry.backoff.max.ms", 100)),
		limits:                  map[string]limit{},
	}
	b.readAssignors(p)
	b.readMigrationPolicy(p)
	b.readLimits(p)
	b.Defaults = *b.Settings(nil) // nil: the group has no values of its own
	return b
}

const prefixProperty = "errors.deadletterqueue.topic.name.prefix"

func shareStateOf(p values) ShareState {
	const prefix = "share.coordinator."
	return ShareState{
		Partitions:           int32(p.number(prefix+"state.topic.num.partitions", 50)),
		ReplicationFactor:    int16(p.number(prefix+"state.topic.replication.factor", 3)),
		MinISR:               int32(p.number(prefix+"state.topic.min.isr", 2)),
		SegmentBytes:         int32(p.number(prefix+"state.topic.segment.bytes", 104857600)),
		Codec:                int8(p.number(prefix+"state.topic.compression.codec", 0)),
		LoadBufferBytes:      int32(p.number(prefix+"load.buffer.size", 5242880)),
		WriteTimeout:         millis(p.number(prefix+"write.timeout.ms", 5000)),
		UpdatesPerSnapshot:   int32(p.number(prefix+"snapshot.update.records.per.snapshot", 500)),
		PruneInterval:        millis(p.number(prefix+"state.topic.prune.interval.ms", 300000)),
		ColdSnapshotInterval: millis(p.number(prefix+"cold.partition.snapshot.interval.ms", 300000)),
		MemoryBytes:          p.number("gracchus.share.state.memory.bytes", 0),
	}
}

// readAssignors reads the assignors of consumer groups. Besides "uniform" and "range" it accepts the names of their Java
// classes, because a file that was written for Kafka 3.9 has those.
func (b *Broker) readAssignors(p values) {
	const property, classes = "group.consumer.assignors", "org.apache.kafka.coordinator.group.assignor."
	for name := range strings.SplitSeq(p.text(property, ""), ",") {
		switch name {
		case Uniform, classes + "UniformAssignor":
			name = Uniform
		case Range, classes + "RangeAssignor":
			name = Range
		case "":
			continue
		default:
			b.warn("%s: Gracchus has no assignor %q and leaves it out; it has uniform and range", property, name)
			continue
		}
		if !slices.Contains(b.Consumer.Assignors, name) {
			b.Consumer.Assignors = append(b.Consumer.Assignors, name)
		}
	}
	if len(b.Consumer.Assignors) == 0 {
		b.Consumer.Assignors = []string{Uniform, Range}
	}
}

func (b *Broker) readMigrationPolicy(p values) {
	const property = "group.consumer.migration.policy"
	switch policy := p.text(property, "bidirectional"); strings.ToLower(policy) {
	case "bidirectional":
		b.Consumer.Upgrade = true
		b.Consumer.Downgrade = true
	case "upgrade":
		b.Consumer.Upgrade = true
	case "downgrade":
		b.Consumer.Downgrade = true
	case "disabled":
	default:
		b.warn("%s: %q counts as disabled; it takes bidirectional, upgrade, downgrade or disabled", property, policy)
	}
}

// readLimits reads the broker's value and bounds for each numeric setting of groups. It then warns of each heartbeat
// interval that is too long for its session timeout.
func (b *Broker) readLimits(p values) {
	for i := range table {
		s := &table[i]
		isNumeric := s.limit != (limit{}) // s.limit has the built-in values of the three properties
		if !isNumeric {
			continue
		}
		defaultName := s.defaultProperty() // such as group.consumer.session.timeout.ms
		minName := s.boundProperties().min // such as group.consumer.min.session.timeout.ms
		maxName := s.boundProperties().max
		l := limit{
			byDefault: p.number(defaultName, s.limit.byDefault),
			min:       p.number(minName, s.limit.min),
			max:       p.number(maxName, s.limit.max),
		}
		if _, given := p[defaultName]; !given {
			// The operator has not set the default, but may have set a bound that excludes the built-in one. The bound wins.
			l.byDefault = l.clamp(l.byDefault)
		}
		// If the operator has set the default, and it is outside of a bound, the default wins.
		if l.byDefault < l.min {
			b.warn("%s=%d is below %s=%d, so the broker lowers that bound to %d", defaultName, l.byDefault, minName, l.min, l.byDefault)
			l.min = l.byDefault
		}
		if l.byDefault > l.max {
			b.warn("%s=%d is above %s=%d, so the broker raises that bound to %d", defaultName, l.byDefault, maxName, l.max, l.byDefault)
			l.max = l.byDefault
		}
		b.limits[s.name] = l
	}
	for _, pair := range sessions { // one pair of names for each type of group
		session := b.limits[pair.session].byDefault
		heartbeat := b.limits[pair.heartbeat].byDefault
		if heartbeat >= session {
			b.warn("group.%s=%d is not below group.%s=%d, so members send heartbeats at a third of the session timeout",
				pair.heartbeat, heartbeat, pair.session, session)
		}
	}
}

func (b *Broker) warn(format string, args ...any) {
	b.Warnings = append(b.Warnings, fmt.Sprintf(format, args...))
}

// values has the properties that the operator has set, by name.
type values map[string]string

func (v values) text(name, otherwise string) string {
	if text, given := v[name]; given {
		return text
	}
	return otherwise
}

func (v values) number(name string, otherwise int64) int64 {
	if n, err := strconv.ParseInt(v[name], 10, 64); err == nil {
		return n
	}
	return otherwise
}

func millis(n int64) time.Duration { return time.Duration(n) * time.Millisecond }
