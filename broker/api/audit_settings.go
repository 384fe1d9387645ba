package api

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/ruleconfig"
	"github.com/gracchus-mq/gracchus/protocol/fault"
)

// settingsInEffect has this broker's settings at one moment. It tells the audit log what a resource inherits, and which values
// are no secrets.
type settingsInEffect struct {
	topics map[string]string // the defaults of topics
	groups map[string]string // the defaults of groups
	broker map[string]config.Entry
	levels map[string]string // of the loggers
}

func (a auditor) settingsInEffect(changes []resourceChange) *settingsInEffect {
	has := func(kind kmsg.ConfigResourceType) bool {
		return slices.ContainsFunc(changes, func(c resourceChange) bool { return c.kind == kind })
	}
	s := &settingsInEffect{
		groups: map[string]string{}, broker: map[string]config.Entry{}, levels: map[string]string{},
	}
	if has(kmsg.ConfigResourceTypeTopic) {
		s.topics = dynconfig.TopicDefaults(a.Settings)
	}
	if has(kmsg.ConfigResourceTypeGroupConfig) {
		for _, e := range a.GroupLimits.Describe(nil) {
			s.groups[e.Name] = e.Value
		}
	}
	if has(kmsg.ConfigResourceTypeBroker) {
		for _, e := range a.Settings.DescribeBroker() {
			s.broker[e.Name] = e
		}
	}
	if has(kmsg.ConfigResourceTypeBrokerLogger) {
		for _, l := range a.Levels.All() {
			s.levels[l.Name] = l.Level
		}
	}
	return s
}

// isPublic reports whether a setting is known to hold no secret.
func (s *settingsInEffect) isPublic(kind kmsg.ConfigResourceType, name string) bool {
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		return config.IsTopicConfig(name)
	case kmsg.ConfigResourceTypeGroupConfig:
		return groupconfig.IsSetting(name)
	case kmsg.ConfigResourceTypeBrokerLogger:
		_, exists := s.levels[name]
		return exists
	case kmsg.ConfigResourceTypeBroker:
		e, isDescribed := s.broker[name]
		return isDescribed && !e.Sensitive || ruleconfig.IsSetting(name) || strings.HasPrefix(name, fault.Prefix)
	}
	return false
}

// inherited describes the value of a setting for a resource that does not set it.
func (s *settingsInEffect) inherited(c *resourceChange, name string) string {
	var value string
	var exists bool
	switch c.kind {
	case kmsg.ConfigResourceTypeTopic:
		value, exists = s.topics[name]
	case kmsg.ConfigResourceTypeGroupConfig:
		value, exists = s.groups[name]
	case kmsg.ConfigResourceTypeBroker:
		return s.inheritedByBroker(name, c.name == "")
	}
	if !exists {
		return noValue
	}
	return value + " (inherited)"
}

// inheritedByBroker is inherited for the dynamic settings of this broker, or for the defaults of all brokers.
func (s *settingsInEffect) inheritedByBroker(name string, forAll bool) string {
	candidates := []string{name}
	if stem, isTime := strings.CutSuffix(name, ".ms"); isTime { // without log.retention.ms, log.retention.hours applies
		candidates = append(candidates, stem+".minutes", stem+".hours")
	}
	for _, candidate := range candidates {
		for _, layer := range s.broker[candidate].Synonyms { // the strongest comes first
			isOfBroker := layer.Source == kmsg.ConfigSourceDynamicBrokerConfig
			isOfCluster := layer.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig
			switch {
			case forAll && isOfBroker: // the defaults do not inherit from a broker
			case layer.Name == name && (isOfBroker || forAll && isOfCluster): // this is the value that changes
			case layer.Null:
				return hiddenValue + " (inherited)"
			case layer.Value == "":
				return noValue
			case layer.Name == name:
				return layer.Value + " (inherited)"
			default:
				return layer.Name + "=" + layer.Value + " (inherited)"
			}
		}
	}
	return noValue
}
