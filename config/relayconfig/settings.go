// Package relayconfig parses the settings of relay topics, and the conditions of their routes.
// docs/reference/settings.md and docs/reference/relay.md describe them for users.
//
// Package relay defines the words of relay topics.
package relayconfig

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
)

// The names of the topic settings.
const (
	Prefix         = "gracchus.relay."
	Enable         = Prefix + "enable"
	RoutePrefix    = Prefix + "route." // the name of the target follows
	AlternateTopic = Prefix + "alternate.topic"
	FailedTopic    = Prefix + "failed.topic"
	CheckTopic     = Prefix + "check.topic"
	CheckBackoffMS = Prefix + "check.backoff.ms"
	CheckMax       = Prefix + "check.max"
	DelayMS        = Prefix + "delay.ms"
	MaxDelayMS     = Prefix + "max.delay.ms"
	MaxPending     = Prefix + "max.pending"
	DedupWindowMS  = Prefix + "dedup.window.ms"
)

const (
	maxRoutes      = 1000
	maxBytes       = 64 << 10 // of the names and values of all relay settings
	maxBackoffs    = 32
	minBackoffMS   = 100
	maxChecks      = 100_000_000
	maxPending     = 1_000_000_000
	maxDurationsMS = math.MaxInt64 / 4 // a time plus a duration must not overflow

	// MinSegmentBytes is the lowest segment.bytes of a relay topic. A segment must hold each batch
	// of the relay's state.
	MinSegmentBytes = 1 << 20
)

// Defaults returns the default of each setting. Routes have none.
func Defaults() map[string]string {
	return map[string]string{
		Enable:         "false",
		AlternateTopic: "",
		FailedTopic:    "",
		CheckTopic:     "",
		CheckBackoffMS: "6000,30000,60000,300000,3600000",
		CheckMax:       "100",
		DelayMS:        "0",
		MaxDelayMS:     "31622400000", // 366 days
		MaxPending:     "10000000",
		DedupWindowMS:  "0",
	}
}

// By default, the failed topic and the check topic have the name of their relay topic and these suffixes.
const (
	FailedSuffix = ".failed"
	CheckSuffix  = ".checks"
)

// Required returns the values that Kafka's standard topic settings must have in every relay topic. They are stored among the topic's
// overrides, so that no replica deletes a pending record, not even under Kafka 3.9.
func Required() map[string]string {
	return map[string]string{
		"cleanup.policy":         "delete",
		"retention.ms":           "-1",
		"retention.bytes":        "-1",
		"message.timestamp.type": "LogAppendTime",
	}
}

// Settings are the parsed settings of a relay topic. They are immutable.
type Settings struct {
	Routes         []Route // sorted by target
	AlternateTopic string  // gets the records that match no route; "" if there is none
	FailedTopic    string  // gets the records that cannot be passed on
	CheckTopic     string  // gets the checks; "" if there is none
	CheckBackoffMS []int64 // the wait before each check; the last value repeats
	CheckMax       int     // the most checks of a half message; after the last one, the broker waits once more, and then the half message expires
	DelayMS        int64   // the delay of a record that names no time itself
	MaxDelayMS     int64   // the longest delay of a record
	MaxPending     int64   // the limit of pending records in each partition
	DedupWindowMS  int64   // records with the same header relay.dedup.id are passed on once within this time; 0 switches that off
}

// Route forwards each record that meets the condition to the target topic.
type Route struct {
	Target    string
	Condition Condition
}

// Enabled reports whether a topic is a relay topic. overrides has the settings that are set for the topic itself.
func Enabled(overrides map[string]string) bool {
	return strings.EqualFold(strings.TrimSpace(overrides[Enable]), "true")
}

// RelaySettings returns this package's own settings among a topic's overrides: those that begin with Prefix. It returns nil if there are none.
func RelaySettings(overrides map[string]string) (own map[string]string) {
	for name, value := range overrides {
		if strings.HasPrefix(name, Prefix) {
			if own == nil {
				own = map[string]string{}
			}
			own[name] = value
		}
	}
	return own
}

// Parse returns the relay settings in a topic's overrides, or nil for an ordinary topic. It does not
// check that the named topics exist. The error is a sentence for the user.
func Parse(overrides map[string]string) (*Settings, error) {
	own := RelaySettings(overrides)
	if !Enabled(own) {
		return nil, checkDisabled(own)
	}
	values := Defaults()
	routes := map[string]string{}
	size := 0
	for _, name := range slices.Sorted(maps.Keys(own)) {
		size += len(name) + len(own[name])
		if target, isRoute := strings.CutPrefix(name, RoutePrefix); isRoute {
			routes[target] = own[name]
		} else if _, known := values[name]; known {
			values[name] = strings.TrimSpace(own[name])
		} else {
			return nil, fmt.Errorf("there is no relay setting %.300q", name)
		}
	}
	if len(routes) > maxRoutes {
		return nil, fmt.Errorf("the topic has %d routes, and the limit is %d", len(routes), maxRoutes)
	}
	if size > maxBytes {
		return nil, fmt.Errorf("the relay settings have %d bytes, and the limit is %d", size, maxBytes)
	}
	p := parser{values: values}
	s := &Settings{
		AlternateTopic: p.optionalTopic(AlternateTopic),
		FailedTopic:    p.optionalTopic(FailedTopic),
		CheckTopic:     p.optionalTopic(CheckTopic),
		CheckBackoffMS: p.backoffs(),
		CheckMax:       int(p.number(CheckMax, values[CheckMax], 1, maxChecks)),
		MaxDelayMS:     p.number(MaxDelayMS, values[MaxDelayMS], 0, maxDurationsMS),
		MaxPending:     p.number(MaxPending, values[MaxPending], 1, maxPending),
		DedupWindowMS:  p.number(DedupWindowMS, values[DedupWindowMS], 0, maxDurationsMS),
	}
	s.DelayMS = p.number(DelayMS, values[DelayMS], 0, s.MaxDelayMS)
	for _, target := range slices.Sorted(maps.Keys(routes)) {
		s.Routes = append(s.Routes, p.route(target, routes[target]))
	}
	if s.FailedTopic == "" {
		p.fail("a relay topic needs %s: that topic gets the records that cannot be passed on", FailedTopic)
	}
	if p.err != nil {
		return nil, p.err
	}
	return s, nil
}

// checkDisabled checks the relay settings of a topic that is no relay topic. It accepts only enable=false, because any other
// setting would have no effect.
func checkDisabled(own map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(own)) {
		if name != Enable {
			return fmt.Errorf("%.300q needs %s=true", name, Enable)
		}
		if !strings.EqualFold(strings.TrimSpace(own[name]), "false") {
			return fmt.Errorf("%s must be true or false, not %.50q", Enable, own[name])
		}
	}
	return nil
}

// Backoff returns the wait in ms after this number of checks.
func (s *Settings) Backoff(checks int) int64 {
	return s.CheckBackoffMS[min(checks, len(s.CheckBackoffMS)-1)]
}

// NamedTopics returns the topic that each setting names, by the name of the setting.
func (s *Settings) NamedTopics() map[string]string {
	named := map[string]string{AlternateTopic: s.AlternateTopic, FailedTopic: s.FailedTopic, CheckTopic: s.CheckTopic}
	maps.DeleteFunc(named, func(_, topic string) bool { return topic == "" })
	for _, r := range s.Routes {
		named[RoutePrefix+r.Target] = r.Target
	}
	return named
}

// parser parses the values of settings. Its methods return no errors, but keep the first one in err.
type parser struct {
	values map[string]string
	err    error
}

func (p *parser) fail(format string, args ...any) {
	if p.err == nil {
		p.err = fmt.Errorf(format, args...)
	}
}

func (p *parser) number(name, text string, least, most int64) int64 {
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil || n < least || n > most {
		p.fail("%s must be a number from %d to %d, not %.50q", name, least, most, text)
	}
	return n
}

func (p *parser) backoffs() (waits []int64) {
	list := strings.Split(p.values[CheckBackoffMS], ",")
	if len(list) > maxBackoffs {
		p.fail("%s has %d values, and the limit is %d", CheckBackoffMS, len(list), maxBackoffs)
		return nil
	}
	for _, text := range list {
		waits = append(waits, p.number("each value of "+CheckBackoffMS, text, minBackoffMS, maxDurationsMS))
	}
	return waits
}

func (p *parser) optionalTopic(name string) string {
	topic := p.values[name]
	if topic != "" {
		p.checkTopic(name, topic)
	}
	return topic
}

func (p *parser) checkTopic(name, topic string) {
	if protocol.ValidateTopicName(topic) != nil {
		p.fail("%s names %.300q, which is not a valid topic name", name, topic)
	}
}

func (p *parser) route(target, text string) Route {
	p.checkTopic("a route", target)
	condition, err := ParseCondition(text)
	if err != nil {
		p.fail("the condition of the route to %s: %w", target, err)
	}
	return Route{Target: target, Condition: condition}
}
