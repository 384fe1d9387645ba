package queues

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/targettopic"
)

// This file plans the dead letter topic of a queue. A topic accepts dead letters only if its setting groupconfig.TopicEnable is
// true.
//
// p.wish is the user's request. The user can name a dead letter topic in two ways:
//
//   - In p.wish.LetterTopic. The plan then creates or enables the topic.
//   - As the plain group setting groupconfig.DeadLetterTopic. The plan then only warns if the topic is not ready.
//
// p.Value and p.queue describe the queue after the change. So p.queue().LetterTopic is the topic, whichever way it was named.

func (p *planner) setsLetterTopic() bool {
	return admin.HasProperty(p.Change.Set, groupconfig.DeadLetterTopic) && p.Value(groupconfig.DeadLetterTopic) != ""
}

func (p *planner) planDeadLetters(ctx context.Context) error {
	if p.wish.LetterTopic != "" {
		return p.prepareLetterTopic(ctx)
	}
	if p.setsLetterTopic() {
		p.warnOfUnpreparedLetters(ctx)
	}
	return nil
}

// safetyByTopic returns the replication factor and the durability settings that the queue's topics and its dead letter topic will
// have. It waits only a few seconds for the brokers, so the result can lack some topics.
func (p *planner) safetyByTopic(ctx context.Context) map[string]targettopic.Topic {
	planned := p.NewTopics
	if p.NewLetterTopic != nil {
		planned = append(slices.Clip(planned), *p.NewLetterTopic)
	}
	ctx, cancel := admin.WarningContext(ctx)
	defer cancel()
	// Ignore an error: the result only serves a warning, and gracchus doctor makes the same check.
	safety, _ := newtopic.Safety(ctx, p.client, append(slices.Clip(p.topics), p.queue().LetterTopic), planned)
	return safety
}

// prepareLetterTopic plans to create the dead letter topic, or to enable dead letters in an existing one.
func (p *planner) prepareLetterTopic(ctx context.Context) error {
	name := p.wish.LetterTopic
	missing, err := newtopic.Missing(ctx, p.client, []string{name})
	if err != nil {
		return err
	}
	if len(missing) == 0 {
		takes, err := takesLetters(ctx, p.client, name)
		if err != nil {
			return err
		}
		if takes {
			return nil
		}
		p.EnablesLetterTopic = true
		return admin.TopicResource(name).Validate(ctx, p.client, enableLetters, nil) // a dry run of that change
	}
	topic, err := p.designLetterTopic(ctx, p.client, p.NewTopics)
	if err != nil {
		return err
	}
	planned, err := newtopic.Validate(ctx, p.client, topic)
	// If the user has chosen no replication factor, the new topic inherits one from the queue's topics. The error must say so.
	inheritsReplicas := topic.Size.Replicas != p.wish.Size.Replicas
	if errors.Is(err, kerr.InvalidReplicationFactor) && inheritsReplicas {
		return fmt.Errorf("%w; it needs as many replicas as the queue's topics, so start the missing brokers, "+
			"or give a lower replication factor", err)
	}
	if err != nil {
		return err
	}
	p.NewLetterTopic = &planned[0]
	p.warn(newtopic.Warnings(planned)...)
	return nil
}

// designLetterTopic describes a new dead letter topic that is as durable as the queue's most durable topic. The parameter
// planned lists those of the queue's topics that do not exist yet. It is a method of Plan because Plan.Execute calls it too.
func (p *Plan) designLetterTopic(ctx context.Context, client *kgo.Client, planned []newtopic.Planned) (newtopic.Topic, error) {
	safety, err := newtopic.Safety(ctx, client, p.topics, planned)
	if err != nil {
		return newtopic.Topic{}, err
	}
	t := newtopic.AsSafeAs(p.wish.LetterTopic, targettopic.Strongest(safety, p.topics), p.wish.Size)
	t.Kind = newtopic.DeadLetters
	t.Settings[groupconfig.TopicEnable] = "true"
	return t, nil
}

var enableLetters = []admin.Property{{Name: groupconfig.TopicEnable, Value: "true"}}

func takesLetters(ctx context.Context, client *kgo.Client, topic string) (bool, error) {
	settings, err := admin.TopicResource(topic).Describe(ctx, client)
	return settings.Text(groupconfig.TopicEnable) == "true", err
}

// warnOfUnpreparedLetters says what is missing if the user has only named the dead letter topic. The plan does not create that topic,
// because a script may do so next.
func (p *planner) warnOfUnpreparedLetters(ctx context.Context) {
	q := p.queue()
	ctx, cancel := admin.WarningContext(ctx)
	defer cancel()
	takes, err := takesLetters(ctx, p.client, q.LetterTopic)
	isMissing := errors.Is(err, kerr.UnknownTopicOrPartition)
	isDisabled := err == nil && !takes // after any other error, the state of the topic is unknown
	if isMissing || isDisabled {
		p.warn(fmt.Sprintf("the failed jobs of queue %s wait until topic %s exists and has %s=true",
			q.Name, q.LetterTopic, groupconfig.TopicEnable))
	}
	settingsKnown := p.settingsReadErr == nil
	if settingsKnown && p.hasNoUserValue(groupconfig.CopyRecord) {
		p.warn(fmt.Sprintf("the dead letters of queue %s lack the key and the value of their jobs, unless you set %s=true",
			q.Name, groupconfig.CopyRecord))
	}
}
