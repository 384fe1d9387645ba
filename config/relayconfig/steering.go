package relayconfig

import (
	"slices"
	"strings"
)

// A record that matches no route goes to the alternate topic, and one that its target refuses goes to the failed topic. So a
// user who changes settings can redirect records, and the broker checks that user's rights more strictly. This file says which
// settings "steer" records in this way.

// steering has the name prefixes of those settings: Prefix for the relay's own settings, and Kafka's settings that decide
// whether a target accepts a record.
var steering = []string{Prefix, "max.message.bytes", "segment.bytes", "cleanup.policy", "compression.", "message.timestamp."}

// Steers reports whether a setting of a relay topic, or of its target, can change where records go.
func Steers(name string) bool {
	return slices.ContainsFunc(steering, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// SteersDifferently reports whether two versions of a topic's overrides differ in a setting that Steers.
func SteersDifferently(before, after map[string]string) bool {
	for _, overrides := range []map[string]string{before, after} {
		for name := range overrides {
			if Steers(name) && strings.TrimSpace(before[name]) != strings.TrimSpace(after[name]) {
				return true
			}
		}
	}
	return false
}

// ForwardsTo reports whether a route or the alternate topic names a topic.
func (s *Settings) ForwardsTo(topic string) bool {
	return s.AlternateTopic == topic || slices.ContainsFunc(s.Routes, func(r Route) bool { return r.Target == topic })
}
