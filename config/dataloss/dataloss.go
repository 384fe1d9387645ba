// Package dataloss says which changes of settings can delete records. The commands warn before such a change, and the brokers
// refuse it for a protected topic.
package dataloss

import (
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

// Unknown stands for a value that the brokers do not show. The rules assume the worst of it.
const Unknown = "?"

// Values are the settings of one resource around a change. They are in lower case, and may be Unknown.
type Values interface {
	Changes(name string) bool
	Before(name string) string
	After(name string) string
}

// Find returns the settings whose change can delete records, each with its effect, such as "deletes older records".
func Find(kind kmsg.ConfigResourceType, values Values) map[string]string {
	losses := map[string]string{}
	for _, r := range rules {
		name := r.nameFor(kind)
		if name == "" || !values.Changes(name) {
			continue
		}
		// The cleanup policy matters only for a topic. A broker's value is the default for topics with any policy.
		applies := kind != kmsg.ConfigResourceTypeTopic || r.policy == "" || mayHave(values.After(cleanupPolicy), r.policy)
		if applies && r.loses(values.Before(name), values.After(name)) {
			losses[name] = r.effect
		}
	}
	return losses
}

// Defaults returns the names of the topic settings that decide which records stay. Each has the name of the broker setting that is
// its default, or "".
func Defaults() map[string]string {
	names := map[string]string{}
	for _, r := range rules {
		if r.topic != "" {
			names[r.topic] = r.broker
		}
	}
	return names
}

type rule struct {
	topic, broker, group string // the names of the setting
	policy               string // the setting has an effect only with this cleanup policy
	// loses gets the values in lower case. Either may be Unknown.
	loses  func(before, after string) bool
	effect string
}

// nameFor returns the setting's name for a type of resource, or "" if that type lacks it.
func (r rule) nameFor(kind kmsg.ConfigResourceType) string {
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		return r.topic
	case kmsg.ConfigResourceTypeBroker:
		return r.broker
	case kmsg.ConfigResourceTypeGroupConfig:
		return r.group
	}
	return ""
}

const cleanupPolicy = "cleanup.policy"

// rules has the settings that decide which records stay.
var rules = []rule{
	{topic: "retention.ms", broker: "log.retention.ms", policy: "delete", loses: limitShrinks, effect: "deletes older records"},
	{
		topic:  "retention.bytes",
		broker: "log.retention.bytes",
		policy: "delete",
		loses:  limitShrinks,
		effect: "deletes the oldest records of larger partitions",
	},
	{topic: cleanupPolicy, broker: "log.cleanup.policy", loses: mayGain("delete"), effect: "deletes the records beyond the retention"},
	{topic: cleanupPolicy, broker: "log.cleanup.policy", loses: mayGain("compact"), effect: "deletes all records but the last of each key"},
	{
		topic:  "delete.retention.ms",
		broker: "log.cleaner.delete.retention.ms",
		policy: "compact",
		loses:  limitShrinks,
		effect: "deletes tombstones sooner",
	},
	{
		topic:  "min.compaction.lag.ms",
		broker: "log.cleaner.min.compaction.lag.ms",
		policy: "compact",
		loses:  limitShrinks,
		effect: "deletes replaced records sooner",
	},
	{
		topic:  "unclean.leader.election.enable",
		broker: "unclean.leader.election.enable",
		loses:  mayGain("true"),
		effect: "deletes the records that a new leader lacks",
	},
	{topic: "remote.log.delete.on.disable", loses: becomesTrue, effect: "deletes the records in the remote store"},
	{group: groupconfig.MessageTTL, loses: ttlShrinks, effect: "gives up older jobs"},
	{group: groupconfig.DeadLetterTopic, loses: isCleared, effect: "drops failed jobs without dead letters"},
	{group: groupconfig.CopyRecord, loses: mayGain("false"), effect: "leaves the content of jobs out of their dead letters"},
}

// limitShrinks is the test for a limit where a negative number means unlimited.
func limitShrinks(before, after string) bool {
	const lowestLimit = 0
	return shrinks(before, after, lowestLimit)
}

// ttlShrinks is the test for a time to live, where 0 means unlimited too.
func ttlShrinks(before, after string) bool {
	const lowestLimit = 1
	return shrinks(before, after, lowestLimit)
}

// shrinks reports whether a limit may become lower. A number below lowestLimit means unlimited.
func shrinks(before, after string, lowestLimit int64) bool {
	newLimit, err := strconv.ParseInt(after, 10, 64)
	if err != nil {
		return true // the new limit is unknown
	}
	if newLimit < lowestLimit {
		return false
	}
	oldLimit, err := strconv.ParseInt(before, 10, 64)
	if err != nil {
		return true // the old limit is unknown
	}
	wasUnlimited := oldLimit < lowestLimit
	return wasUnlimited || newLimit < oldLimit
}

// mayGain returns a test for whether a value may contain a word after the change, and did not before.
func mayGain(word string) func(before, after string) bool {
	return func(before, after string) bool { return mayHave(after, word) && !strings.Contains(before, word) }
}

func mayHave(value, word string) bool { return value == Unknown || strings.Contains(value, word) }

// becomesTrue is like mayGain("true"), but an unknown new value is no danger. It is for a setting whose default is always false.
func becomesTrue(before, after string) bool { return before != "true" && after == "true" }

// isCleared is the test for a setting that may have had a value, and may have none afterwards.
func isCleared(before, after string) bool {
	return before != "" && (after == "" || after == Unknown)
}
