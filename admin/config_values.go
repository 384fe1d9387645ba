package admin

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// ConfigValue is one value of a configuration.
type ConfigValue kmsg.DescribeConfigsResponseResourceConfig

// noConfigSource is the Source of all values from brokers before Kafka 1.1, which do not say where a value is set.
const noConfigSource = -1

// Text returns the value for display. A secret is shown as "[hidden]".
func (v ConfigValue) Text() string {
	if v.IsSensitive {
		return "[hidden]"
	}
	return text.OrEmpty(v.Value)
}

// Dynamic reports whether the value was set in the cluster, and not in a broker's file.
func (v ConfigValue) Dynamic() bool {
	switch v.Source {
	case noConfigSource: // an old broker reports only IsDefault and ReadOnly
		return !v.IsDefault && !v.ReadOnly
	case kmsg.ConfigSourceDynamicTopicConfig, kmsg.ConfigSourceDynamicBrokerConfig, kmsg.ConfigSourceDynamicDefaultBrokerConfig,
		kmsg.ConfigSourceDynamicBrokerLoggerConfig, kmsg.ConfigSourceGroupConfig:
		return true
	}
	return false
}

// IsOwn reports whether the value is set for this very resource, so that a change can delete it. For a topic or one broker,
// a value that is set for all brokers is only a default. IsOwn does not recognize the levels of a broker's loggers.
func (v ConfigValue) IsOwn(of Resource) bool {
	isAllBrokers := of.Type == kmsg.ConfigResourceTypeBroker && of.Name == ""
	switch {
	case v.Source == noConfigSource: // nothing more exact is known
		return v.Dynamic()
	case isAllBrokers: // this resource inherits no dynamic value, so each one is its own
		return v.Dynamic()
	case of.Type == kmsg.ConfigResourceTypeBroker:
		return v.Source == kmsg.ConfigSourceDynamicBrokerConfig
	}
	return v.Source == kmsg.ConfigSourceDynamicTopicConfig || v.Source == kmsg.ConfigSourceGroupConfig
}

// Default returns the value that would apply if the resource had none of its own. v must come from [DescribeWithDefaults].
func (v ConfigValue) Default(of Resource) (value string, known bool) {
	if !v.IsOwn(of) { // v is the default already
		return v.Text(), v.Value != nil
	}
	// The synonyms list all places that set the value, by precedence. The first is the resource's own, so the second is the default.
	if len(v.ConfigSynonyms) < 2 {
		return "", false
	}
	next := v.ConfigSynonyms[1]
	// A synonym may have another unit, such as log.retention.hours for retention.ms. Brokers do not convert its value, so the
	// default then counts as unknown.
	sameUnit := strings.HasSuffix(next.Name, ".ms") == strings.HasSuffix(v.Name, ".ms")
	if !sameUnit || next.Value == nil {
		return "", false
	}
	return *next.Value, true
}

// ConfigValues has the configuration of a resource by name. Looking up a missing name gives an empty value that is not dynamic.
type ConfigValues map[string]ConfigValue

// Text returns the named value for display.
func (all ConfigValues) Text(name string) string { return all[name].Text() }

// Own returns the values that are set for this very resource, without the spaces around them.
func (all ConfigValues) Own(of Resource) map[string]string {
	own := map[string]string{}
	for name, v := range all {
		if v.IsOwn(of) {
			own[name] = strings.TrimSpace(v.Text())
		}
	}
	return own
}
