package config

import (
	"errors"
	"maps"
	"slices"
)

// CheckTopicValues checks each value that a topic sets itself, without regard to the other values. ValidateTopicAll checks
// more. Unknown names are ignored. The error is an *InvalidTopicConfig.
func CheckTopicValues(own map[string]string) error {
	for i := range topicTable.rows {
		p := &topicTable.rows[i]
		if value, given := own[p.name]; given {
			if _, invalid := p.parse(value); invalid != nil {
				return &InvalidTopicConfig{message: invalid.Error(), isAboutOneValue: true}
			}
		}
	}
	return nil
}

// TopicDefaults returns what a topic inherits from a broker, by the names of topic properties. static has the broker's properties from
// its file, and dynamic its dynamic layers, the weakest first. Like the broker, it ignores a dynamic value that cannot take effect.
func TopicDefaults(static map[string]string, dynamic ...map[string]string) (map[string]string, error) {
	merged := union(map[string]string{}, static)
	for _, layer := range dynamic {
		usable := maps.Clone(layer)
		maps.DeleteFunc(usable, func(name, value string) bool {
			p := brokerTable.byName[name]
			if p == nil || p.mode == readOnly {
				return true
			}
			_, invalid := p.parse(value)
			return invalid != nil
		})
		override(merged, usable)
	}
	broker, invalid := brokerTable.parseAll(merged)
	if invalid != nil {
		return nil, invalid
	}
	return topicValues(broker, nil), nil
}

// DefaultUnknown reports whether a refused dynamic broker property was meant to give topics a default, which is now unknown. For
// example, if log.retention.ms has an invalid value, nobody knows how long the operator wants topics to keep their records. A
// broker must not start then.
//
// name and reason are an entry in the result of [Settings.SetClusterDefaults] or [Settings.SetBrokerOverrides]. The name ""
// means that all properties were refused, because they contradict each other.
func DefaultUnknown(name string, reason error) bool {
	var invalid *invalidValue
	if name != "" && !errors.As(reason, &invalid) {
		return false // it was refused for another reason than an invalid value, for example because it is not dynamic
	}
	return name == "" || IsTopicDefault(name)
}

// IsTopicDefault reports whether a broker property gives topics a default, as log.retention.hours does.
func IsTopicDefault(name string) bool {
	// p.broker is the broker property from which the topic property p takes its default.
	takesDefaultFromName := func(p property) bool { return p.broker != "" && slices.Contains(synonyms(p.broker), name) }
	return slices.ContainsFunc(topicTable.rows, takesDefaultFromName)
}
