package config

import (
	"slices"

	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
)

// A topic with tiered storage has two limits of each kind. The total limit, retention.ms or retention.bytes, is for all its
// records. The local limit, local.retention.ms or local.retention.bytes, is for those on the broker's disk. −1 means no limit.

// sameAsTotal, as a local limit, means that the total limit applies on the broker's disk too.
const sameAsTotal = -2

// localLimit returns the local limit that is in effect. totalName is "retention.ms" or "retention.bytes".
func localLimit(v values, totalName string) int64 {
	if local := v.int64("local." + totalName); local != sameAsTotal {
		return local
	}
	return max(v.int64(totalName), -1) // any negative total means no limit
}

// checkTiered checks a topic's settings of tiered storage.
//
// The texts are Kafka's, except for that about relay topics. As in Kafka, AlterConfigs puts the topic's name before the text
// of an error with isAboutOneValue.
func (b *Broker) checkTiered(own map[string]string, v values) error {
	switch {
	case v.bool("remote.log.delete.on.disable") || v.bool("remote.log.copy.disable"):
		return &InvalidTopicConfig{message: "It is invalid to set `remote.log.delete.on.disable` or `remote.log.copy.disable` " +
			"under Zookeeper's mode."}
	case !v.bool(remoteconfig.TopicEnable):
		return nil
	case b.Remote == nil:
		return &InvalidTopicConfig{
			message:         "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage.",
			isAboutOneValue: true,
		}
	case relayconfig.Enabled(own):
		return &InvalidTopicConfig{message: "A relay topic cannot use tiered storage. Set " +
			remoteconfig.TopicEnable + " for its target topics instead."}
	case slices.Contains(v.list("cleanup.policy"), "compact"):
		return &InvalidTopicConfig{message: "Remote log storage is unsupported for the compacted topics", isAboutOneValue: true}
	}
	for _, totalName := range []string{"retention.bytes", "retention.ms"} {
		localName := "local." + totalName
		if err := checkLocalLimit(localName, v.int64(localName), totalName, max(v.int64(totalName), -1)); err != nil {
			return &InvalidTopicConfig{message: err.Error(), isAboutOneValue: true}
		}
	}
	return nil
}

// checkLocalLimit refuses a local limit above the total one, with Kafka's text.
func checkLocalLimit(localName string, local int64, totalName string, total int64) error {
	switch {
	case total == -1 || local == sameAsTotal: // the local limit cannot be above the total one
	case local == -1:
		return refuse("Invalid value -1 for configuration %s: Value must not be -1 as %s value is set as %d.",
			localName, totalName, total)
	case local > total:
		return refuse("Invalid value %d for configuration %s: Value must not be more than %s property value: %d",
			local, localName, totalName, total)
	}
	return nil
}
