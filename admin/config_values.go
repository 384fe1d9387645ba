package admin

import (
	"strconv"
	"strings"
	"time"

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
	switch {
	case v.Source == noConfigSource: // nothing more exact is known
		return v.Dynamic()
	case of.isAllBrokers(): // this resource inherits no dynamic value, so each one is its own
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
	if next.Value == nil {
		return "", false
	}
	switch {
	case strings.HasSuffix(v.Name, ".ms"):
		return inMilliseconds(next.Name, *next.Value)
	case strings.HasSuffix(next.Name, ".ms"): // v has a larger unit
		return "", false
	}
	return *next.Value, true
}

// inMilliseconds converts the value of a setting whose name ends with its unit, such as log.retention.hours. Brokers show the
// synonyms of a setting in their own units.
func inMilliseconds(name, value string) (converted string, known bool) {
	var unit time.Duration
	switch {
	case strings.HasSuffix(name, ".ms"):
		return value, true
	case strings.HasSuffix(name, ".minutes"):
		unit = time.Minute
	case strings.HasSuffix(name, ".hours"):
		unit = time.Hour
	default:
		return "", false
	}
	n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 32)
	if err != nil {
		return "", false
	}
	const unlimited = -1 // any negative number means that
	return strconv.FormatInt(max(n*unit.Milliseconds(), unlimited), 10), true
}

// ConfigValues has the configuration of a resource by name. Looking up a missing name gives an empty value that is not dynamic.
type ConfigValues map[string]ConfigValue

// Text returns the named value for display.
func (all ConfigValues) Text(name string) string { return all[name].Text() }

// inForce returns the value that applies. A broker shows none for a setting in milliseconds that it has in a larger unit, such as
// log.retention.ms for log.retention.hours.
func (all ConfigValues) inForce(name string) (value string, known bool) {
	if v := all[name]; v.Value != nil {
		return *v.Value, true
	}
	base, isTime := strings.CutSuffix(name, ".ms")
	if _, isShown := all[name]; !isShown || !isTime {
		return "", false
	}
	for _, synonym := range []string{base + ".minutes", base + ".hours"} { // in the order of precedence
		if v := all[synonym]; v.Value != nil {
			return inMilliseconds(synonym, *v.Value)
		}
	}
	return "", false
}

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
