package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
)

// InvalidTopicConfig is the error for invalid overrides, which are the settings that a topic has of its own. Its text is Kafka's.
type InvalidTopicConfig struct {
	message         string
	isAboutOneValue bool // and not about a combination of values
}

func (e *InvalidTopicConfig) Error() string { return e.message }

// Unwrap returns kerr.InvalidConfig.
func (e *InvalidTopicConfig) Unwrap() error { return kerr.InvalidConfig }

// AlterMessage returns the error text for AlterConfigs and IncrementalAlterConfigs. Like Kafka, it
// names the topic only if the error is about one value. CreateTopics returns the text of Error instead.
func (e *InvalidTopicConfig) AlterMessage(topic string) string {
	if !e.isAboutOneValue {
		return e.message
	}
	return fmt.Sprintf("Invalid config value for resource ConfigResource(type=TOPIC, name='%s'): %s", topic, e.message)
}

// ValidateTopicAll checks all overrides of a topic, and the rules between properties. Call it
// before CreateTopics, AlterConfigs or IncrementalAlterConfigs write them. The error is an
// *InvalidTopicConfig.
func (s *Settings) ValidateTopicAll(overrides map[string]string) error {
	unknown := make([]string, 0)
	for name := range overrides {
		if !IsTopicConfig(name) {
			unknown = append(unknown, name)
		}
	}
	if len(unknown) > 0 {
		// The message names the first in alphabetical order, so that it does not depend on the order of the map.
		return &InvalidTopicConfig{message: "Unknown topic config name: " + slices.Min(unknown)}
	}
	if err := CheckTopicValues(overrides); err != nil {
		return err
	}
	// The rules between properties apply to the values in effect: the overrides, and the broker's defaults for the rest.
	brokerValues := s.layers.Load().values
	inEffect := topicValues(brokerValues, overrides)
	minLag := inEffect.int64("min.compaction.lag.ms")
	maxLag := inEffect.int64("max.compaction.lag.ms")
	if minLag > maxLag {
		return &InvalidTopicConfig{message: "conflict topic config setting min.compaction.lag.ms (" + strconv.FormatInt(minLag, 10) +
			") > max.compaction.lag.ms (" + strconv.FormatInt(maxLag, 10) + ")"}
	}
	if err := s.Broker().checkTiered(overrides, inEffect); err != nil {
		return err
	}
	return checkRelay(overrides, inEffect)
}

// IsTopicConfig reports whether name is a topic property. Besides those in topicTable, there are the
// properties of two features of Gracchus: relay topics and mirrors.
func IsTopicConfig(name string) bool {
	return topicTable.byName[name] != nil || isRelayConfig(name) || mirrorconfig.IsTopicSetting(name)
}

// IsTopicList reports whether a topic property is a list. APPEND and SUBTRACT work only on lists.
func IsTopicList(name string) bool {
	p := topicTable.byName[name]
	return p != nil && p.kind == kindList
}

// TopicListDefault returns the value from which APPEND and SUBTRACT start if the topic has no override.
// Like Kafka, it ignores server.properties and returns the default of the property.
func TopicListDefault(name string) string {
	p := topicTable.byName[name]
	if p == nil {
		return ""
	}
	if p.broker != "" { // the topic property inherits the default of this broker property
		return brokerTable.byName[p.broker].value
	}
	return p.value
}

// AppendToList adds items to a comma-separated value, like IncrementalAlterConfigs. It skips items
// that the value already has. current is the topic's override, or TopicListDefault.
func AppendToList(current, items string) string {
	var list []string
	if current != "" {
		list = strings.Split(current, ",")
	}
	old := len(list) // only the old items are searched, so a new item that is given twice is appended twice
	for _, item := range strings.Split(items, ",") {
		if !slices.Contains(list[:old], item) {
			list = append(list, item)
		}
	}
	return strings.Join(list, ",")
}

// SubtractFromList removes items from a comma-separated value. Missing items are no error.
func SubtractFromList(current, items string) string {
	list := strings.Split(current, ",")
	for _, item := range strings.Split(items, ",") {
		if i := slices.Index(list, item); i >= 0 {
			list = slices.Delete(list, i, i+1)
		}
	}
	return strings.Join(list, ",")
}

// IsBrokerConfig reports whether this is a property of brokers.
func IsBrokerConfig(name string) bool { return brokerTable.byName[name] != nil }

// IsBrokerList reports whether a broker property is a list.
func IsBrokerList(name string) bool {
	p := brokerTable.byName[name]
	return p != nil && p.kind == kindList
}

// BrokerListDefault is like TopicListDefault, for a broker property. It returns "" if the property
// has no default, which the table marks with the constant null.
func BrokerListDefault(name string) string {
	if p := brokerTable.byName[name]; p != nil && p.value != null {
		return p.value
	}
	return ""
}
