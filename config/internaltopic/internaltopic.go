// Package internaltopic says how many replicas the brokers' own topics should have, and how many of them must be in sync. The
// broker asks when it creates such a topic, and the commands ask after the cluster has grown.
//
// The package is not a public API: it may change in any release.
package internaltopic

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
)

// MinInSyncSetting is the setting of a topic, and also the broker property that is its default.
const MinInSyncSetting = "min.insync.replicas"

// The broker properties for the topics of the coordinators.
const (
	OffsetsReplicas       = "offsets.topic.replication.factor"
	TransactionsReplicas  = "transaction.state.log.replication.factor"
	TransactionsMinInSync = "transaction.state.log.min.isr"
	ShareStateReplicas    = "share.coordinator.state.topic.replication.factor"
	ShareStateMinInSync   = "share.coordinator.state.topic.min.isr"
)

// RemoteMetadataReplicas is the end of a broker property. The operator can choose its prefix.
const RemoteMetadataReplicas = "remote.log.metadata.topic.replication.factor"

// SafeReplicas is the number of replicas with which a topic can lose one broker, keep its records and take new ones.
const SafeReplicas = 3

// Replicas returns the number of replicas that a cluster with this many brokers allows.
func Replicas(brokers int) int { return min(brokers, SafeReplicas) }

// MinInSync returns min.insync.replicas for a topic with this many replicas. Two replicas get 1, because the topic would
// otherwise take no writes while either broker restarts.
func MinInSync(replicas int) int {
	if replicas < SafeReplicas {
		return 1
	}
	return 2
}

// InheritsMinInSync reports whether the brokers create a topic without a min.insync.replicas of its own, as Kafka does.
func InheritsMinInSync(topic string) bool { return topic == protocol.ConsumerOffsetsTopic }

// properties has, for each topic, the broker properties that choose its two numbers. The first one that is set counts.
var properties = map[string]struct{ replicas, minInSync []string }{
	protocol.ConsumerOffsetsTopic:  {replicas: []string{OffsetsReplicas}, minInSync: []string{MinInSyncSetting}},
	protocol.TransactionStateTopic: {replicas: []string{TransactionsReplicas}, minInSync: []string{TransactionsMinInSync}},
	protocol.ShareGroupStateTopic:  {replicas: []string{ShareStateReplicas, OffsetsReplicas}, minInSync: []string{ShareStateMinInSync}},
	protocol.RemoteMetadataTopic:   {replicas: []string{RemoteMetadataReplicas}},
}

// Names returns the names of the topics, sorted.
func Names() []string { return slices.Sorted(maps.Keys(properties)) }

// Choices has the numbers that the operator has set in broker properties, by property. They are upper limits.
type Choices map[string]int

// Add records a property that is set on a broker. If brokers differ, the lowest value counts. A value that is no number counts as
// 1, and so allows no increase: brokers hide the value of RemoteMetadataReplicas.
func (c Choices) Add(property, value string) {
	if strings.HasSuffix(property, RemoteMetadataReplicas) {
		property = RemoteMetadataReplicas
	}
	n, err := strconv.Atoi(strings.TrimSpace(value))
	if err != nil {
		n = 1
	}
	if earlier, isSet := c[property]; !isSet || n < earlier {
		c[property] = n
	}
}

// Replicas is the function [Replicas] within the operator's limit for a topic. limitedBy names the property that lowers the
// result, or is "".
func (c Choices) Replicas(topic string, brokers int) (n int, limitedBy string) {
	return c.limit(Replicas(brokers), properties[topic].replicas)
}

// MinInSync is the function [MinInSync] within the operator's limit for a topic. limitedBy is as for [Choices.Replicas].
func (c Choices) MinInSync(topic string, replicas int) (n int, limitedBy string) {
	return c.limit(MinInSync(replicas), properties[topic].minInSync)
}

func (c Choices) limit(allowed int, names []string) (n int, limitedBy string) {
	for _, name := range names {
		chosen, isSet := c[name]
		if !isSet {
			continue
		}
		if chosen < allowed {
			return chosen, name
		}
		break
	}
	return allowed, ""
}
