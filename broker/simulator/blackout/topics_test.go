package blackout

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Each topic has one partition. Transactions write to the first four, beside other producers.
const (
	plainTopic       = "plain"
	idempotentTopic  = "idempotent"
	syncedTopic      = "synced"
	otherSyncedTopic = "synced-too"
	compactedTopic   = "compacted"
	idleTopic        = "idle"
	relayTopic       = "relay"
	targetTopic      = "target"
	jobsTopic        = "jobs"
	deadLetterTopic  = "dlq.jobs"
	tieredTopic      = "tiered" // only a site with a bucket has it
)

// idleProducer is the only client that writes to the idle topic. Its values begin with this name.
const idleProducer = "once"

// readTopics are the topics that consumers read. The others have the queue and the relay as their readers.
var (
	localReadTopics = []string{
		plainTopic, idempotentTopic, syncedTopic, otherSyncedTopic, compactedTopic, idleTopic, targetTopic, deadLetterTopic,
	}
	readTopics = append(slices.Clip(localReadTopics), tieredTopic)
)

// The relay needs a topic for failed records. There are none, so the idle topic will do.
var topicSettings = map[string]map[string]string{
	syncedTopic:      {"flush.messages": "1"},
	otherSyncedTopic: {"flush.messages": "1"},
	compactedTopic:   {"cleanup.policy": "compact", "segment.bytes": "600", "min.cleanable.dirty.ratio": "0.01"},
	relayTopic: {
		relayconfig.Enable: "true", relayconfig.RoutePrefix + targetTopic: "#", relayconfig.FailedTopic: idleTopic,
		"segment.bytes": fmt.Sprint(relayconfig.MinSegmentBytes),
	},
	deadLetterTopic: {groupconfig.TopicEnable: "true"},
	tieredTopic:     {"remote.storage.enable": "true", "segment.bytes": "1000", "retention.ms": "-1", "local.retention.ms": "6000"},
}

func areSynced(topics []string) bool {
	return !slices.ContainsFunc(topics, func(topic string) bool { return topicSettings[topic]["flush.messages"] != "1" })
}

func isInternal(topic string) bool { return strings.HasPrefix(topic, "__") }

func isCompacted(topic string) bool {
	return topic == compactedTopic || isInternal(topic) && topic != "__remote_log_metadata"
}

func partitionOf(topic string) protocol.TopicPartition { return protocol.TopicPartition{Topic: topic} }
func at(topic string, offset int64) place              { return place{partitionOf(topic), offset} }

// createTopics creates all topics, each with a replica on every broker.
func (s *site) createTopics() error {
	w := s.NewWire()
	defer w.Close()
	for _, topic := range slices.Concat(s.readTopics, []string{jobsTopic, relayTopic}) {
		var replicas []int32
		for _, i := range s.rnd.Perm(len(s.Nodes)) {
			replicas = append(replicas, s.Nodes[i].ID)
		}
		if i := slices.Index(replicas, s.plan.damage.victim); i > 0 && s.rnd.IntN(2) == 0 { // a damaged leader is the harder case
			replicas[0], replicas[i] = replicas[i], replicas[0]
		}
		settings := map[string]string{}
		maps.Copy(settings, topicSettings[topic])
		if !s.plan.isDurable && s.plan.fault != damagedDisk {
			settings["gracchus.durable"] = "false"
		}
		if topic == compactedTopic && s.plan.damage.dropsTombstones {
			settings["delete.retention.ms"] = "4000"
		}
		if err := simulator.CreateAssignedTopic(w, topic, [][]int32{replicas}, settings); err != nil {
			return fmt.Errorf("topic %s: %w", topic, err)
		}
	}
	return nil
}

func (s *site) configureQueue() error {
	queue := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: queueName}
	queue.Configs = []kmsg.IncrementalAlterConfigsRequestResourceConfig{
		{Name: groupconfig.AutoOffsetReset, Value: &s.plan.queueStart},
		{Name: groupconfig.DeadLetterTopic, Value: kmsg.StringPtr(deadLetterTopic)},
		{Name: groupconfig.CopyRecord, Value: kmsg.StringPtr("true")},
	}
	return s.configure(queue)
}

func (s *site) configure(resources ...kmsg.IncrementalAlterConfigsRequestResource) error {
	w := s.NewWire()
	defer w.Close()
	resp, err := w.Ask(1, &kmsg.IncrementalAlterConfigsRequest{Resources: resources}, 1, requestTimeout)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
}
