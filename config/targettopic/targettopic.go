// Package targettopic says which settings a topic needs if the broker forwards the records of another topic, its source, to it.
// An example is a dead letter topic. Such a topic must take every record that its source has accepted, and keep it as safely.
package targettopic

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Durable is the setting, of topics and brokers, that makes an acknowledgement wait for the disk.
const Durable = "gracchus.durable"

const (
	maxBytes      = "max.message.bytes"
	minInsync     = "min.insync.replicas"
	flushMessages = "flush.messages"
	flushMS       = "flush.ms"
	unclean       = "unclean.leader.election.enable"
)

// defaultMaxBytes is Kafka's default of max.message.bytes.
const defaultMaxBytes = 1048588

// Names returns the names of the settings that this package looks at.
func Names() []string { return []string{maxBytes, minInsync, flushMessages, flushMS, unclean, Durable} }

// Inherit returns the overrides for a new topic. source has the overrides of its source topic. Only overrides are inherited, so
// both topics follow the same defaults. replicas is the new topic's replication factor, or −1 if it is that of the source.
func Inherit(source map[string]string, replicas int) map[string]string {
	own := map[string]string{}
	for _, name := range Names() {
		if value, set := source[name]; set {
			own[name] = strings.TrimSpace(value)
		}
	}
	// A size limit below the default is raised to the default. The low limit is meant for the source's producers, and could
	// refuse a forwarded record, which has grown by the broker's headers.
	if n, set := number(own, maxBytes); set {
		own[maxBytes] = strconv.FormatInt(max(n, defaultMaxBytes), 10)
	}
	// If min.insync.replicas exceeded the replication factor, the topic would accept no writes.
	if n, set := number(own, minInsync); set && replicas > 0 {
		own[minInsync] = strconv.FormatInt(min(n, int64(replicas)), 10)
	}
	return own
}

// Topic is what is known of an existing topic.
type Topic struct {
	Replicas  int               // 0 if it is not known
	Settings  map[string]string // the values in force, also the defaults
	Overrides map[string]string // those that are set for the topic
}

// Lacks lists where a topic falls short of its source, such as "max.message.bytes=1000 instead of 5000". It leaves out what is
// not known.
func Lacks(source, topic Topic) (lacks []string) {
	if topic.Replicas > 0 && topic.Replicas < source.Replicas {
		lacks = append(lacks, fmt.Sprintf("replication factor %d instead of %d", topic.Replicas, source.Replicas))
	}
	for _, name := range Names() {
		want, sourceKnown := number(source.Settings, name)
		has, topicKnown := number(topic.Settings, name)
		bothKnown := sourceKnown && topicKnown
		var short bool
		switch name {
		case flushMessages, flushMS: // a lower value is stronger, and nothing is stronger than flushing each record
			short = bothKnown && has > want && !flushesAll(topic.Settings)
		case Durable:
			short = isDurable(source.Settings) && !isDurable(topic.Settings) && !flushesAll(topic.Settings)
		case unclean:
			short = strings.EqualFold(topic.Settings[name], "true") && strings.EqualFold(source.Settings[name], "false")
		default: // a higher value is stronger
			short = bothKnown && has < want
		}
		if short {
			lacks = append(lacks, fmt.Sprintf("%s=%s instead of %s", name, topic.Settings[name], cmp.Or(source.Settings[name], "true")))
		}
	}
	return lacks
}

// LacksSafety is [Lacks] for a dead letter topic. It ignores max.message.bytes, which a dead letter may exceed. It also ignores the
// settings for syncs, because the broker syncs each dead letter.
func LacksSafety(source, topic Topic) []string {
	source.Settings = maps.Clone(source.Settings)
	delete(source.Settings, maxBytes)
	delete(source.Settings, flushMessages)
	delete(source.Settings, flushMS)
	topic.Settings = maps.Clone(topic.Settings)
	delete(topic.Settings, Durable)
	return Lacks(source, topic)
}

// Strongest combines the named topics into one that has the most replicas and the strongest value of each setting.
// The strongest size limit is the largest, and the strongest value of another setting is the safest. A value is an override
// in the result if it was an override in its own topic.
func Strongest(topics map[string]Topic, names []string) Topic {
	best := Topic{Settings: map[string]string{}, Overrides: map[string]string{}}
	for _, name := range names {
		t := topics[name]
		best.Replicas = max(best.Replicas, t.Replicas)
		for setting, value := range t.Settings {
			before, known := best.Settings[setting]
			if known && isAsStrong(setting, before, value) {
				continue
			}
			best.Settings[setting] = value
			delete(best.Overrides, setting)
			if _, own := t.Overrides[setting]; own {
				best.Overrides[setting] = value
			}
		}
	}
	hasDefault := func(name string) bool { return topics[name].Settings[Durable] == "" }
	if slices.ContainsFunc(names, hasDefault) && !isDurable(best.Settings) {
		delete(best.Settings, Durable)
		delete(best.Overrides, Durable)
	}
	return best
}

func isAsStrong(setting, value, other string) bool {
	source := Topic{Settings: map[string]string{setting: other}}
	topic := Topic{Settings: map[string]string{setting: value}}
	return len(Lacks(source, topic)) == 0
}

// isDurable is true without the setting, because brokers describe it only if somebody has set it.
func isDurable(settings map[string]string) bool {
	return !strings.EqualFold(strings.TrimSpace(settings[Durable]), "false")
}

func flushesAll(settings map[string]string) bool {
	n, _ := number(settings, flushMessages)
	return n == 1
}

func number(settings map[string]string, name string) (n int64, ok bool) {
	n, err := strconv.ParseInt(strings.TrimSpace(settings[name]), 10, 64)
	return n, err == nil
}
