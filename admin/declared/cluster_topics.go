package declared

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/config/targettopic"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
)

// presentTopic is a topic as the cluster has it now. The type topic is its entry in the user's file.
type presentTopic struct {
	partitions, replicas int
	leaders              []int32 // by partition
	config               admin.ConfigValues
	// onReplicas has the settings as each broker with a replica sees them, because the brokers' defaults may differ. It is read
	// only if a change of the settings may delete records.
	onReplicas admin.ReplicaSettings
	restored   diagnose.RestoredTopic // why the topic waits for an operator after "gracchus restore", if it does
}

// isRelay reports whether it is a relay topic. Brokers list the settings of relayconfig only for these topics, so it is enough to
// look for one of them.
func (t presentTopic) isRelay() bool { return t.config[relayconfig.FailedTopic].Name != "" }

func (t presentTopic) isOrdinary() bool { return !t.isRelay() }

// readTopics returns the named topics that exist, or all topics if no name is given. declared has the file's topics.
func readTopics(ctx context.Context, client *kgo.Client, declared map[string]topic, names ...string) (map[string]presentTopic, error) {
	q, err := admin.NewTopicQuery(ctx, client, names...)
	if err != nil {
		return nil, err
	}
	configs, err := q.Settings(ctx, func(name string, v admin.ConfigValue) bool { return matters(v, declared[name]) })
	if err != nil {
		return nil, err
	}
	moving, err := replicasAfterMoves(ctx, client)
	if err != nil {
		return nil, fmt.Errorf("cannot list the partitions that move: %w", err)
	}
	// Ask each replica's broker for its view of the settings, but only for topics whose declared settings could delete records.
	onReplicas := q.ReadReplicaSettings(ctx, func(name string) bool {
		t, named := declared[name]
		return named && t.couldDeleteRecords(name, configs[name])
	})
	restored := admin.RestoredTopics(ctx, client, slices.Collect(maps.Keys(configs))...)
	topics := map[string]presentTopic{}
	for _, described := range q.Metadata.Topics {
		name := text.OrEmpty(described.Topic)
		switch {
		case described.IsInternal || protocol.IsOwnTopic(name): // the brokers manage this topic themselves
			continue
		case described.ErrorCode == kerr.UnknownTopicOrPartition.Code:
			continue
		case len(described.Partitions) == 0 || configs[name] == nil:
			// The topic may exist, but cannot be described now. If the brokers give no error code, report it as having no leader.
			return nil, explain.Code(cmp.Or(described.ErrorCode, kerr.LeaderNotAvailable.Code), nil, "topic %s", name)
		case configs[name][relayconfig.Enable].IsSensitive: // the topic has this setting, but Kafka hides a setting that it does not know
			return nil, fmt.Errorf("topic %s: the brokers do not support relay topics, and hide their settings", name)
		}
		topics[name] = presentTopic{
			partitions: len(described.Partitions),
			replicas:   fewestReplicas(described.Partitions, moving[name]),
			leaders:    queues.Leaders(described.Partitions),
			config:     configs[name],
			onReplicas: onReplicas[name],
			restored:   restored[name],
		}
	}
	return topics, nil
}

// couldDeleteRecords reports whether changing a topic's settings from present to those of t could delete records.
func (t topic) couldDeleteRecords(name string, present admin.ConfigValues) bool {
	differences := compare(present, t.config, t.managesSetting)
	return differences.Change(admin.TopicResource(name)).CouldDeleteRecords(present)
}

// fewestReplicas returns the lowest number of replicas of any partition. One that moves counts with its final number.
func fewestReplicas(partitions []kmsg.MetadataResponseTopicPartition, afterMove map[int32]int) (fewest int) {
	for _, p := range partitions {
		replicas := cmp.Or(afterMove[p.Partition], len(p.Replicas))
		if fewest == 0 || replicas < fewest {
			fewest = replicas
		}
	}
	return fewest
}

// matters reports whether a plan or an export needs a setting of a topic. t is the file's entry of the topic, or empty.
func matters(v admin.ConfigValue, t topic) bool {
	_, named := t.config[v.Name]
	if named || v.Source == kmsg.ConfigSourceDynamicTopicConfig {
		return true
	}
	switch v.Name {
	case groupconfig.TopicEnable, mirrorconfig.TopicState, "cleanup.policy": // these tell what kind of topic it is
		return true
	}
	return strings.HasPrefix(v.Name, relayconfig.Prefix) || slices.Contains(settingsFromSources, v.Name)
}

// settingsFromSources lists the durability settings. When the plan creates a topic for the records of other topics, such as a dead
// letter topic, it copies these settings from those sources.
var settingsFromSources = targettopic.Names()

// replicasAfterMoves returns how many replicas each partition that is being reassigned will have in the end. Until then it has
// both its old and its new replicas. The result is empty if the user may not list reassignments.
func replicasAfterMoves(ctx context.Context, client *kgo.Client) (map[string]map[int32]int, error) {
	resp, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	if resp.ErrorCode == kerr.ClusterAuthorizationFailed.Code {
		return nil, nil
	}
	counts := map[string]map[int32]int{}
	for _, t := range resp.Topics {
		counts[t.Topic] = map[int32]int{}
		for _, p := range t.Partitions {
			counts[t.Topic][p.Partition] = len(p.Replicas) - len(p.RemovingReplicas)
		}
	}
	return counts, kerr.ErrorForCode(resp.ErrorCode)
}
