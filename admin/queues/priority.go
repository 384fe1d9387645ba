package queues

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

// LeaderModel returns the "model": the topic whose partition leaders the queue's new topics must get. The topics need the same
// leaders because a broker applies the priority only among the partitions that it leads. Without a priority the result is "".
//
// The model is the most urgent of the topics whose brokers are already decided, for example because they exist. If there is no such
// topic, it is the first topic by name.
func (q Queue) LeaderModel(isPlaced func(topic string) bool) string {
	if len(q.Priority) == 0 || len(q.Topics) == 0 {
		return ""
	}
	// The priority may leave out some of the queue's topics, and may name topics that the queue does not read.
	mostUrgentFirst := slices.Concat(q.Priority, slices.Sorted(slices.Values(q.Topics)))
	for _, topic := range mostUrgentFirst {
		if slices.Contains(q.Topics, topic) && isPlaced(topic) {
			return topic
		}
	}
	return slices.Min(q.Topics)
}

// Leaders returns the leader of each partition of a topic, by the number of the partition.
func Leaders(partitions []kmsg.MetadataResponseTopicPartition) []int32 {
	leaders := make([]int32, len(partitions))
	for _, p := range partitions {
		if p.Partition >= 0 && int(p.Partition) < len(leaders) {
			leaders[p.Partition] = p.Leader
		}
	}
	return leaders
}

// LeadersLike predicts the leaders of a new topic that will be placed like a model. partitions is the new topic's number of partitions,
// or below 1 for as many as the model has. If the new topic has more partitions than the model, the result leaves out the further ones,
// because they only repeat the model's leaders.
func LeadersLike(modelLeaders []int32, partitions int) []int32 {
	if partitions < 1 || partitions > len(modelLeaders) {
		return modelLeaders
	}
	return modelLeaders[:partitions]
}

// UnreadTopicWarnings warns of each topic in the priority that the queue does not read.
func (q Queue) UnreadTopicWarnings() (warnings []string) {
	for _, topic := range q.Priority {
		if !slices.Contains(q.Topics, topic) {
			warnings = append(warnings, fmt.Sprintf("the priority names the topic %s, which queue %s does not read; "+
				"correct the name, or add the topic to the queue", topic, q.Name))
		}
	}
	return warnings
}

// LeaderWarnings warns if the priority cannot work, because the topics have different leaders. It ignores topics that are not
// in leaders.
func (q Queue) LeaderWarnings(leaders map[string][]int32) []string {
	checked := diagnose.Queue{Name: q.Name, Settings: map[string]string{groupconfig.TopicPriority: strings.Join(q.Priority, ",")}}
	for _, topic := range q.Topics {
		for i, leader := range leaders[topic] {
			checked.Partitions = append(checked.Partitions, diagnose.QueuePartition{Topic: topic, Partition: int32(i), Leader: leader})
		}
	}
	return diagnose.Sentences(diagnose.PriorityProblems(&checked))
}
