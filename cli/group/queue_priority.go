package group

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// createQueueTopics creates those of a queue's topics that are missing. A broker orders only the jobs of the partitions that it
// leads. So with a priority, the new topics get the leaders of the most urgent topic that exists already.
func createQueueTopics(ctx context.Context, c newtopic.Creator, change *settingsChange, topics, missing []string) error {
	priority := change.list(groupconfig.TopicPriority)
	if len(priority) == 0 || len(missing) == 0 {
		return c.CreateAll(ctx, missing, nil)
	}
	existing := slices.DeleteFunc(slices.Concat(topics, queues.Topics(ctx, c.Cluster, change.group.Group)), func(topic string) bool {
		return slices.Contains(missing, topic)
	})
	model := missing[0]
	for _, topic := range slices.Concat(priority, existing) {
		if slices.Contains(existing, topic) {
			model = topic
			break
		}
	}
	return c.CreateColocated(ctx, missing, model)
}

// checkPriority warns if a new priority names a topic that the queue does not read.
func (c *settingsChange) checkPriority(topics []string) {
	for _, topic := range c.list(groupconfig.TopicPriority) {
		if !slices.Contains(topics, topic) {
			c.note("warning: the priority names the topic %s, which queue %s does not read. If the name is right, add it with: gracchus group create-queue %s --topic %[1]s",
				topic, c.group.Group, text.ShellWord(c.group.Group))
		}
	}
}

// checkLeaders warns if the priority cannot work, because the queue's topics have different leaders.
func (c *settingsChange) checkLeaders(ctx context.Context, cl *kgo.Client, topics []string) {
	ctx, cancel := admin.WarningContext(ctx)
	defer cancel()
	metadata, err := admin.Metadata(ctx, cl, topics...)
	if err != nil {
		return // doctor makes the same check
	}
	q := diagnose.Queue{Name: c.group.Group, Settings: map[string]string{groupconfig.TopicPriority: c.value(groupconfig.TopicPriority)}}
	for _, t := range metadata.Topics {
		for _, p := range t.Partitions {
			q.Partitions = append(q.Partitions, diagnose.QueuePartition{Topic: text.OrEmpty(t.Topic), Partition: p.Partition, Leader: p.Leader})
		}
	}
	for _, p := range diagnose.PriorityProblems(&q) {
		c.note("warning: %s %s", p.What, p.Do)
	}
}
