package dynconfig

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// DeadLetterRights checks the rights of the client that requests a change, its author. The settings of a queue can make the
// brokers write its failed records to a dead letter topic. The author needs the rights that it would need to write these dead
// letters itself. The methods are called in the goroutine that makes the change.
type DeadLetterRights interface {
	// CheckWrite returns an error unless the author may write to a topic.
	CheckWrite(topic string) error
	// CheckRead returns an error unless the author may read all topics that a share group reads now.
	CheckRead(ctx context.Context, group string) error
}

// checkChange validates a change of a group's settings, and the rights of its author.
func (g *GroupConfigs) checkChange(ctx context.Context, group string, before, after map[string]string, rights DeadLetterRights) error {
	if len(before) == 0 && len(after) > 0 && g.Watcher.count() >= maxGroups {
		return apierror.New(kerr.PolicyViolation, "At most %d groups can have settings. "+
			"Delete those of groups that you no longer use.", maxGroups)
	}
	if err := g.Limits.CheckChange(before, after); err != nil {
		return err
	}
	// The change may make the brokers write more of the queue's records to the dead letter topic, or write them to another
	// topic. Then the author must be allowed to read those records.
	if changesDeadLetterContent(&g.Limits.Settings(before).Queue, &g.Limits.Settings(after).Queue) {
		if err := rights.CheckRead(ctx, group); err != nil {
			return err
		}
	}
	if err := g.checkQueueFeature(ctx, before, after); err != nil {
		return err
	}
	topic := strings.TrimSpace(after[groupconfig.DeadLetterTopic])
	if topic == "" || topic == strings.TrimSpace(before[groupconfig.DeadLetterTopic]) {
		return nil
	}
	// The rights come first, so that an error says nothing about a topic that the author may not use.
	if err := rights.CheckWrite(topic); err != nil {
		return err
	}
	_, err := g.checkDeadLetterTopic(ctx, topic)
	return err
}

// checkDeadLetterTopic checks that a topic may be named as a dead letter topic, and returns its own settings. The topic need
// not exist yet, and need not be enabled for dead letters yet.
func (g *GroupConfigs) checkDeadLetterTopic(ctx context.Context, topic string) (map[string]string, error) {
	if err := g.Limits.CheckDeadLetterName(topic); err != nil {
		return nil, err
	}
	overrides, err := g.ZooKeeper.Configs.Get(ctx, zkmeta.TopicConfig(topic))
	if err == nil && relayconfig.Enabled(overrides) {
		err = apierror.New(kerr.InvalidConfig, "The topic %s is a relay topic, and cannot take dead letters.", topic)
	}
	return overrides, err
}

// CheckDeadLetterTarget returns nil if dead letters can be written to a topic now. It reads ZooKeeper. The error wraps
// kerr.UnknownTopicOrPartition if the topic does not exist, and kerr.InvalidConfig if it is not allowed to get dead letters.
func (g *GroupConfigs) CheckDeadLetterTarget(ctx context.Context, topic string) error {
	overrides, err := g.checkDeadLetterTopic(ctx, topic)
	if err != nil {
		return err
	}
	found, err := g.ZooKeeper.Topics.Assignments(ctx, []string{topic}, nil)
	if err != nil {
		return err
	}
	if errors.Is(found[0].Err, kerr.UnknownTopicOrPartition) { // only the existence of the znode matters here, not its content
		return apierror.New(kerr.UnknownTopicOrPartition, "The dead letter topic %s does not exist. Create it with %s=true.",
			topic, groupconfig.TopicEnable)
	}
	if !groupconfig.TakesDeadLetters(overrides) {
		return apierror.New(kerr.InvalidConfig, "The topic %s takes no dead letters. Set %s=true on it.", topic, groupconfig.TopicEnable)
	}
	return nil
}

// checkQueueFeature refuses to turn on a setting of queues while a live broker lacks them, as Kafka does. It reads
// the features from the brokers' registrations, because the znode /feature is updated only later.
func (g *GroupConfigs) checkQueueFeature(ctx context.Context, before, after map[string]string) error {
	// JobSettings returns the settings that are turned on and need feature.Queue. Only the changed ones are checked.
	names := slices.DeleteFunc(groupconfig.JobSettings(after), func(name string) bool { return before[name] == after[name] })
	if len(names) == 0 {
		return nil
	}
	live, unreadable, err := g.ZooKeeper.Brokers.List(ctx, nil)
	if err != nil {
		return err
	}
	var lacking []int32
	for _, b := range live {
		if b.Features[feature.Queue].Max < 1 {
			lacking = append(lacking, b.ID)
		}
	}
	const needs = "For %s, every broker needs the feature " + feature.Queue + " 1"
	switch {
	case len(lacking) > 0:
		return apierror.New(kerr.InvalidConfig, needs+". First replace the brokers that lack it: %s.",
			strings.Join(names, ", "), text.Join(lacking, ", "))
	case len(unreadable) > 0:
		return apierror.New(kerr.InvalidConfig, needs+", and the registration of one cannot be read.", strings.Join(names, ", "))
	}
	return nil
}
