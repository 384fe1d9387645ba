package groupconfig

import (
	"math"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Names of settings that other packages use.
const (
	// Of a group.
	DeadLetterTopic = "errors.deadletterqueue.topic.name"
	CopyRecord      = "errors.deadletterqueue.copy.record.enable"
	RetryBackoff    = "gracchus.retry.backoff.ms"
	AutoOffsetReset = "share.auto.offset.reset"
	IsolationLevel  = "share.isolation.level"
	LockDuration    = "share.record.lock.duration.ms"
	DeliveryLimit   = "share.delivery.count.limit"

	// Of a queue. Kafka does not have these settings.
	Prefetch      = "gracchus.prefetch"
	Order         = "gracchus.order"
	Lock          = "gracchus.lock"
	TopicPriority = "gracchus.topic.priority"
	MessageTTL    = "gracchus.message.ttl.ms"
	Paused        = "gracchus.paused"

	// TopicEnable is the setting with which a topic accepts dead letters.
	TopicEnable = "errors.deadletterqueue.group.enable"
)

// setting is one setting of a group.
type setting struct {
	name string
	kind kmsg.ConfigType
	doc  string

	// A numeric setting has one broker property for its default, and two for its bounds. For share.session.timeout.ms they are
	// group.share.session.timeout.ms, group.share.min.session.timeout.ms and group.share.max.session.timeout.ms.
	limit      limit       // the defaults of these three properties
	lowestMin  int64       // the operator cannot set the lower bound below this
	highestMax int64       // the operator cannot set the upper bound above this; 0 means no such limit
	otherNames *boundNames // nil if the properties of the two bounds are named as in the example above
	setNumber  func(s *Settings, n int64)

	// A setting that is not numeric has no broker properties, and uses these two fields instead.
	defaultText string
	parse       func(s *Settings, text string) (string, error) // stores the value in s, and returns its canonical text
}

// boundNames has the names of the broker properties for the two bounds of a setting. A bound without a name is fixed.
type boundNames struct{ min, max string }

// fixedBounds is for a setting whose bounds no broker property can change.
var fixedBounds = &boundNames{}

// defaultProperty returns the name of the broker property with the default of a numeric setting.
func (s *setting) defaultProperty() string { return "group." + s.name }

// boundProperties returns the names of the broker properties with the bounds of a numeric setting.
func (s *setting) boundProperties() boundNames {
	if s.otherNames != nil {
		return *s.otherNames
	}
	groupType, rest, _ := strings.Cut(s.name, ".")
	return boundNames{min: "group." + groupType + ".min." + rest, max: "group." + groupType + ".max." + rest}
}

// sessions pairs each session timeout with the heartbeat interval that it must exceed.
var sessions = []struct{ session, heartbeat string }{
	{"consumer.session.timeout.ms", "consumer.heartbeat.interval.ms"},
	{"share.session.timeout.ms", "share.heartbeat.interval.ms"},
	{"streams.session.timeout.ms", "streams.heartbeat.interval.ms"},
}

// table has the settings of a group, in the order in which Kafka checks their bounds.
var table = []setting{
	{name: "consumer.heartbeat.interval.ms", kind: kmsg.ConfigTypeInt, limit: limit{byDefault: 5000, min: 5000, max: 15000}, lowestMin: 1,
		setNumber: func(s *Settings, n int64) { s.Consumer.HeartbeatInterval = millis(n) },
		doc:       "Members of the consumer group send heartbeats at this interval, in milliseconds."},
	{name: "consumer.session.timeout.ms", kind: kmsg.ConfigTypeInt, limit: limit{byDefault: 45000, min: 45000, max: 60000}, lowestMin: 1,
		setNumber: func(s *Settings, n int64) { s.Consumer.SessionTimeout = millis(n) },
		doc:       "The consumer group removes a member that has sent no heartbeat for this many milliseconds."},
	{name: "consumer.assignment.interval.ms", kind: kmsg.ConfigTypeInt, limit: limit{byDefault: 1000, min: 0, max: 15000},
		setNumber: func(s *Settings, n int64) { s.Consumer.AssignmentInterval = millis(n) },
		doc:       "The consumer group computes at most one assignment in this many milliseconds."},
	{name: "share.heartbeat.interval.ms", kind: kmsg.ConfigTypeInt, limit: limit{byDefault: 5000, min: 5000, max: 15000}, lowestMin: 1,
		setNumber: func(s *Settings, n int64) { s.Share.HeartbeatInterval = millis(n) },
		doc:       "Members of the share group send heartbeats at this interval, in milliseconds."},
	{name: "share.session.timeout.ms", kind: kmsg.ConfigTypeInt, limit: limit{byDefault: 45000, min: 45000, max: 60000}, lowestMin: 1,
		setNumber: func(s *Settings, n int64) { s.Share.SessionTimeout = millis(n) },
		doc:       "The share group removes a member that has sent no heartbeat for this many milliseconds."},
	{name: LockDuration, kind: kmsg.ConfigTypeInt, limit: limit{byDefault: 30000, min: 15000, max: 3600000},
		lowestMin: 1000, highestMax: 3600000,
		setNumber: func(s *Settings, n int64) { s.Queue.LockDuration = millis(n) },
		doc:       "A member has this many milliseconds to acknowledge a record. Then the record is delivered again."},
	{name: DeliveryLimit, kind: kmsg.ConfigTypeInt, limit: limit{byDefault: 5, min: 2, max: 25}, lowestMin: 2, highestMax: 25,
		setNumber: func(s *Settings, n int64) { s.Queue.DeliveryLimit = int16(n) },
		doc:       "A record is delivered at most this many times. A crash of its worker can add one delivery."},
	{name: "share.partition.max.record.locks", kind: kmsg.ConfigTypeInt, limit: limit{byDefault: 2000, min: 100, max: 4000},
		lowestMin: 100, highestMax: 10000,
		setNumber: func(s *Settings, n int64) { s.Queue.MaxRecordLocks = int32(n) },
		doc:       "At most this many records of a partition are in flight."},
	{name: "share.assignment.interval.ms", kind: kmsg.ConfigTypeInt, limit: limit{byDefault: 1000, min: 0, max: 15000},
		setNumber: func(s *Settings, n int64) { s.Share.AssignmentInterval = millis(n) },
		doc:       "The share group computes at most one assignment in this many milliseconds."},
	{name: "streams.heartbeat.interval.ms", kind: kmsg.ConfigTypeInt, limit: limit{byDefault: 5000, min: 5000, max: 15000}, lowestMin: 1,
		setNumber: func(s *Settings, n int64) { s.Streams.HeartbeatInterval = millis(n) },
		doc:       "Members of the streams group send heartbeats at this interval, in milliseconds."},
	{name: "streams.session.timeout.ms", kind: kmsg.ConfigTypeInt, limit: limit{byDefault: 45000, min: 45000, max: 60000}, lowestMin: 1,
		setNumber: func(s *Settings, n int64) { s.Streams.SessionTimeout = millis(n) },
		doc:       "The streams group removes a member that has sent no heartbeat for this many milliseconds."},
	{name: "streams.num.standby.replicas", kind: kmsg.ConfigTypeInt, limit: limit{byDefault: 0, min: 0, max: 2},
		otherNames: &boundNames{max: "group.streams.max.standby.replicas"},
		setNumber:  func(s *Settings, n int64) { s.Streams.StandbyReplicas = int32(n) },
		doc:        "Each task with a state has this many standby tasks, on other instances of the application."},
	{name: "streams.assignment.interval.ms", kind: kmsg.ConfigTypeInt, limit: limit{byDefault: 1000, min: 0, max: 15000},
		setNumber: func(s *Settings, n int64) { s.Streams.AssignmentInterval = millis(n) },
		doc:       "The streams group computes at most one assignment in this many milliseconds."},
	{name: "streams.initial.rebalance.delay.ms", kind: kmsg.ConfigTypeInt,
		limit: limit{byDefault: 3000, min: 0, max: math.MaxInt32}, otherNames: fixedBounds,
		setNumber: func(s *Settings, n int64) { s.Streams.InitialRebalanceDelay = millis(n) },
		doc:       "When the streams group gets its first member, it waits this many milliseconds for more before it assigns tasks."},
	{name: AutoOffsetReset, kind: kmsg.ConfigTypeString, defaultText: "latest", parse: parseOffsetReset,
		doc: "The share group starts here in a topic that is new to it: latest, earliest, or by_duration:PnDTnHnMnS before now."},
	{name: IsolationLevel, kind: kmsg.ConfigTypeString, defaultText: "read_uncommitted", parse: parseIsolation,
		doc: "With read_committed, the share group gets no records of open or aborted transactions. " +
			"With read_uncommitted, it gets all."},
	{name: "share.renew.acknowledge.enable", kind: kmsg.ConfigTypeBoolean, defaultText: "true",
		parse: func(s *Settings, text string) (string, error) { return parseBool(&s.Queue.Renew, text) },
		doc:   "If this is true, members can renew the locks of their records."},
	{name: DeadLetterTopic, kind: kmsg.ConfigTypeString, parse: parseDeadLetterTopic,
		doc: "This topic gets a dead letter for each record that is rejected or reaches the delivery limit. " +
			"If it is empty, there are no dead letters."},
	{name: CopyRecord, kind: kmsg.ConfigTypeBoolean, defaultText: "false",
		parse: func(s *Settings, text string) (string, error) { return parseBool(&s.Queue.CopyRecord, text) },
		doc: "If this is true, a dead letter has the key, value and headers of its record. " +
			"Otherwise it only says where the record is."},
	{name: RetryBackoff, kind: kmsg.ConfigTypeList, parse: parseBackoff,
		doc: "A record waits this many milliseconds after its first, second and further failed deliveries. The last value repeats."},
	{name: Prefetch, kind: kmsg.ConfigTypeString, parse: parsePrefetch,
		doc: "A member holds at most this many records from each broker. With auto, the number follows the pace of its " +
			"acknowledgements. If it is empty or none, the client decides."},
	{name: Order, kind: kmsg.ConfigTypeString, defaultText: "none", parse: parseOrder,
		doc: "With key, a record is delivered only when all earlier records with its key in its partition are done. " +
			"With none, records have no order."},
	{name: Lock, kind: kmsg.ConfigTypeString, defaultText: "timed", parse: parseLock,
		doc: "With session, a member keeps its records for as long as it lives. " +
			"With timed, it keeps them for share.record.lock.duration.ms."},
	{name: TopicPriority, kind: kmsg.ConfigTypeList, parse: parseTopicPriority,
		doc: "On each broker, a member gets the records of an earlier topic in this list first. Other topics come last."},
	{name: MessageTTL, kind: kmsg.ConfigTypeLong, defaultText: "0", parse: parseMessageTTL,
		doc: "A record that is older than this many milliseconds is not delivered. It becomes a dead letter, " +
			"if the group has a dead letter topic. 0 means no limit."},
	{name: Paused, kind: kmsg.ConfigTypeBoolean, defaultText: "false",
		parse: func(s *Settings, text string) (string, error) { return parseBool(&s.Queue.Paused, text) },
		doc:   "If this is true, the share group delivers no records. Members can still acknowledge the records that they hold."},
}

func find(name string) *setting {
	for i := range table {
		if table[i].name == name {
			return &table[i]
		}
	}
	return nil
}

// IsSetting reports whether a group has a setting with this name.
func IsSetting(name string) bool { return find(name) != nil }

// AppliesTo reports whether a setting is for a group of this type: classic, consumer, share or streams. It looks only at the
// prefix of the name, so it also works for settings that only other brokers know. Classic groups have no settings.
func AppliesTo(groupType, name string) bool {
	prefix, _, _ := strings.Cut(name, ".")
	if prefix == "consumer" || prefix == "streams" {
		return groupType == prefix
	}
	return groupType == "share" // the settings of share groups have several prefixes: share, errors and gracchus
}

// IsStreamsSetting reports whether a streams group has a setting with this name.
func IsStreamsSetting(name string) bool { return IsSetting(name) && AppliesTo("streams", name) }

// SplitList returns the items of a valid list.
func SplitList(value string) []string { return strings.Fields(strings.ReplaceAll(value, ",", " ")) }

// IsList reports whether a setting of a group is a list.
func IsList(name string) bool {
	s := find(name)
	return s != nil && s.kind == kmsg.ConfigTypeList
}
