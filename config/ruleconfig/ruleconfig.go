// Package ruleconfig has the names of the settings of the rules for topics. Package cluster/topicrules parses the rules, and defines
// their words.
package ruleconfig

import (
	"maps"
	"strings"
)

const (
	// Prefix begins the settings of all rules. The name of the rule and a key follow.
	Prefix = "gracchus.topic.rule."
	// NamePattern is the setting with the pattern for the names of new topics.
	NamePattern = "gracchus.topic.name.pattern"
)

// The keys of a rule.
const (
	Topics  = "topics"
	Except  = "except"
	Protect = "protect"

	// A bound's key is one of these subjects, a dot, and one of the limits below. The name of a topic setting follows ConfigPrefix.
	Partitions   = "partitions"
	Replicas     = "replicas"
	ConfigPrefix = "config."

	Min    = "min"
	Max    = "max"
	Values = "values"
)

// Setting returns the name of one setting of a rule.
func Setting(rule, key string) string { return Prefix + rule + "." + key }

// Split is the opposite of Setting.
func Split(setting string) (rule, key string) {
	rule, key, _ = strings.Cut(strings.TrimPrefix(setting, Prefix), ".")
	return rule, key
}

// IsSetting reports whether a broker setting belongs to a rule, or is NamePattern.
func IsSetting(name string) bool { return strings.HasPrefix(name, Prefix) || name == NamePattern }

// IsMisspelt reports whether a name was probably meant for a rule, but is no setting of one. Brokers keep unknown settings, so such
// a rule would be stored and never obeyed.
func IsMisspelt(name string) bool {
	lower := strings.ToLower(strings.TrimSpace(name))
	resembles := strings.HasPrefix(lower, "gracchus.topic") || strings.HasPrefix(lower, "gracchus.rule") ||
		strings.Contains(lower, "topic.rule") || strings.HasSuffix(lower, "topic.name.pattern")
	return resembles && !IsSetting(name)
}

// Select returns the entries of a broker's configuration for which IsSetting is true.
func Select(all map[string]string) map[string]string {
	selected := maps.Clone(all)
	maps.DeleteFunc(selected, func(name, _ string) bool { return !IsSetting(name) })
	return selected
}
