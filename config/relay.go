package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
)

// relayDocs describes the settings of relay topics. They are not in the table of topic properties,
// because DescribeConfigs lists them only for relay topics, and because each route is a setting with a name of its own.
var relayDocs = map[string]string{
	relayconfig.Enable: "Whether this is a relay topic. The broker forwards its records to other topics: " +
		"by routes, after a delay, or after a commit.",
	relayconfig.RoutePrefix:    "Records that meet this condition are forwarded to the topic at the end of the setting's name.",
	relayconfig.AlternateTopic: "This topic gets the records that match no route.",
	relayconfig.FailedTopic:    "This topic gets the records that cannot be passed on.",
	relayconfig.CheckTopic:     "This topic gets the checks of half messages that have no decision.",
	relayconfig.CheckBackoffMS: "The wait before each check, in milliseconds. The last value repeats.",
	relayconfig.CheckMax:       "A half message expires one wait after this number of checks.",
	relayconfig.DelayMS:        "The delay of records without a time header, in milliseconds.",
	relayconfig.MaxDelayMS:     "The longest delay of a record, in milliseconds.",
	relayconfig.MaxPending:     "The limit of pending records in each partition.",
	relayconfig.DedupWindowMS: "Records of a partition with the same header relay.dedup.id are passed on once within " +
		"this time. 0 refuses the header.",
}

// relayTypes has the types of the relay settings that are not strings.
var relayTypes = map[string]kmsg.ConfigType{
	relayconfig.Enable:        kmsg.ConfigTypeBoolean,
	relayconfig.CheckMax:      kmsg.ConfigTypeInt,
	relayconfig.DelayMS:       kmsg.ConfigTypeLong,
	relayconfig.MaxDelayMS:    kmsg.ConfigTypeLong,
	relayconfig.MaxPending:    kmsg.ConfigTypeLong,
	relayconfig.DedupWindowMS: kmsg.ConfigTypeLong,
}

func isRelayConfig(name string) bool { return strings.HasPrefix(name, relayconfig.Prefix) }

// withStoredRelayValues adds relayconfig.Required to the overrides of a relay topic. These are values that every relay topic must
// have, such as retention.ms=-1, so that no record is deleted before it was forwarded. They replace any other value that somebody
// has written to ZooKeeper. The overrides of other topics are returned as they are.
func withStoredRelayValues(overrides map[string]string) map[string]string {
	if !relayconfig.Enabled(overrides) {
		return overrides
	}
	overrides = maps.Clone(overrides)
	maps.Copy(overrides, relayconfig.Required())
	return overrides
}

// checkRelay checks the relay settings among own, a topic's overrides. v has the values of all its properties, with the defaults.
func checkRelay(own map[string]string, v values) error {
	settings, err := relayconfig.Parse(own)
	if err != nil {
		return &InvalidTopicConfig{message: "Invalid relay settings: " + err.Error()}
	}
	if settings == nil { // not a relay topic
		return nil
	}
	if v.bool(groupconfig.TopicEnable) { // this setting makes a topic a dead letter topic of share groups
		return &InvalidTopicConfig{message: "A relay topic cannot take dead letters. Remove " + groupconfig.TopicEnable + "."}
	}
	stored := relayconfig.Required()
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		if _, given := own[name]; given && v[name] != stored[name] {
			return &InvalidTopicConfig{message: fmt.Sprintf("A relay topic needs %s=%s, not %s. Remove that setting.",
				name, stored[name], v[name])}
		}
	}
	// The relay writes its state into the topic's log, and a segment must hold each batch of that state.
	if size := v.int32("segment.bytes"); size < relayconfig.MinSegmentBytes {
		return &InvalidTopicConfig{message: fmt.Sprintf("A relay topic needs segment.bytes of at least %d, not %d.",
			relayconfig.MinSegmentBytes, size)}
	}
	return nil
}

// describeRelay returns the entries of DescribeConfigs for the named relay settings, or for all if names is empty. It returns
// nothing for a topic that is not a relay topic.
func describeRelay(overrides map[string]string, names []string) (entries []Entry) {
	if !relayconfig.Enabled(overrides) {
		return nil
	}
	own := relayconfig.RelaySettings(overrides)
	all := relayconfig.Defaults()
	maps.Copy(all, own)
	for name, value := range all {
		if len(names) > 0 && !slices.Contains(names, name) {
			continue
		}
		e := Entry{Name: name, Value: value, Type: kmsg.ConfigTypeString, Doc: relayDocs[name], Source: kmsg.ConfigSourceDefaultConfig}
		if kind, ok := relayTypes[name]; ok {
			e.Type = kind
		}
		if strings.HasPrefix(name, relayconfig.RoutePrefix) {
			e.Doc = relayDocs[relayconfig.RoutePrefix]
		}
		if _, given := own[name]; given {
			e.Synonyms = []Synonym{{Name: name, Value: value, Source: kmsg.ConfigSourceDynamicTopicConfig}}
		}
		entries = append(entries, e.finish())
	}
	return entries
}
