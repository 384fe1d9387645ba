package group

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config/copytopic"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

// createLetterTopic creates a dead letter topic that is as safe as the safest topic of a queue.
func createLetterTopic(ctx context.Context, c newtopic.Creator, name string, sources []string) error {
	newtopic.Await(ctx, c.Cluster, sources) // they may be new
	found, _, err := admin.CopyTopics(ctx, c.Cluster, sources)
	if err != nil {
		return err
	}
	source := copytopic.Strongest(found, sources)
	if c.Size.Replicas < 0 && source.Replicas > 0 {
		c.Size.Replicas = int16(source.Replicas)
	}
	settings := copytopic.Inherit(source.Overrides, int(c.Size.Replicas))
	settings[groupconfig.TopicEnable] = "true"
	err = c.Create(ctx, "dead letter topic", name, settings)
	if errors.Is(err, kerr.InvalidReplicationFactor) && int(c.Size.Replicas) == source.Replicas {
		return fmt.Errorf("%w; it needs as many replicas as the queue's topics, so start the missing brokers, or add --replication-factor", err)
	}
	return err
}

// warnOfWeakLetterTopic warns if a dead letter topic is less safe than the topics of its queue.
func warnOfWeakLetterTopic(ctx context.Context, cl *kgo.Client, notes io.Writer, queue, name string, sources []string) {
	queues := []diagnose.Queue{{Name: queue, DeadLetterTopic: name}}
	for _, topic := range sources {
		queues[0].Partitions = append(queues[0].Partitions, diagnose.QueuePartition{Topic: topic})
	}
	admin.AddLetterSafety(ctx, cl, queues, admin.WarningPatience)
	for _, p := range diagnose.WeakLetterTopic(&queues[0]) {
		output.Warn(notes, p.What+" "+p.Do)
	}
}
