package queues

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/lists"
)

// A queue is created by storing its start offsets: the start of each partition or, with Wish.OnlyNew, its end.

// PlanCreation plans a queue with its topics, as the user asks for it in w. It changes nothing in the cluster. If the
// queue exists, the plan keeps its offsets, and adds the settings and the topics in w.
func PlanCreation(ctx context.Context, client *kgo.Client, w Wish) (*Plan, error) {
	if err := w.CheckCreation(); err != nil {
		return nil, err
	}
	g, exists, err := Find(ctx, client, w.Name)
	if err != nil {
		return nil, err
	}
	w.Topics = lists.Distinct(w.Topics)
	missing, err := newtopic.Missing(ctx, client, w.Topics)
	if err != nil {
		return nil, explainTopic(err)
	}
	// fromOldest is the setting share.auto.offset.reset=earliest. It applies to partitions without a start offset. Even a queue with
	// OnlyNew gets it, so that partitions which are added later are read from their first record.
	w.Set = append(slices.Clip(w.Set), fromOldest)
	p, err := newPlanner(ctx, client, w)
	if err != nil {
		return nil, err
	}
	if p.settingsReadErr != nil { // without the present settings, the defaults could overwrite the user's values
		return nil, p.settingsReadErr
	}
	p.Exists = exists
	var topicsBefore []string
	if exists {
		topicsBefore = Topics(ctx, client, w.Name)
	}
	p.topics = lists.Distinct(slices.Concat(topicsBefore, w.Topics))
	if err := p.fitDeliveries(ctx); err != nil { // raises the delivery limit if the planned retries need it
		return nil, err
	}
	if err := p.planDefaults(ctx); err != nil {
		return nil, err
	}
	if err := p.planTopics(ctx, missing); err != nil {
		return nil, err
	}
	if err := p.planDeadLetters(ctx); err != nil {
		return nil, err
	}
	added := lists.Without(p.topics, topicsBefore)
	if err := p.checkStartRights(ctx, g, added); err != nil {
		return nil, err
	}
	if p.Value(groupconfig.Paused) == "true" {
		p.warn(PauseWarning(w.Name))
	}
	p.addFinalWarnings(ctx)
	return p.Plan, nil
}

// checkStartRights returns an error if the user lacks Read on the queue or on the added topics. Setting the queue's start offsets in
// those topics needs that right. If Execute will not set start offsets, checkStartRights only adds a warning.
func (p *planner) checkStartRights(ctx context.Context, g admin.Group, added []string) error {
	if len(added) == 0 {
		return nil
	}
	// Start offsets cannot be set while the queue has workers. Without OnlyNew, Execute then does without them, so no right is
	// needed. With OnlyNew, Execute tries to set them anyway, and fails unless the workers have stopped by then.
	if len(g.Members) > 0 && !p.wish.OnlyNew {
		p.warn(WorkersWarning(p.wish.Name, added))
		return nil
	}
	return admin.CheckRead(ctx, p.client, p.wish.Name, added)
}

// explainTopic rewrites the error about an internal topic or a relay topic, to say why a queue cannot read it.
func explainTopic(err error) error {
	special, ok := errors.AsType[*newtopic.SpecialTopicError](err)
	switch {
	case !ok:
		return err
	case special.Internal:
		return fmt.Errorf("topic %s belongs to the brokers, and has no jobs; name another", special.Name)
	}
	return fmt.Errorf("topic %s is a relay topic, where records only wait until the brokers copy them to its targets. "+
		"Let the queue read a target; gracchus relay describe %[1]s lists them", special.Name)
}

// planTopics plans the missing topics of the queue, which must be sorted by name.
//
// A queue's priority says which of its topics to deliver first. A broker applies the priority only among the partitions that it
// leads. So with a priority, the new topics get the leaders and the size of one of the queue's topics, the "model".
func (p *planner) planTopics(ctx context.Context, missing []string) (err error) {
	if len(missing) == 0 {
		return nil
	}
	size := p.wish.Size
	exists := func(topic string) bool { return !slices.Contains(missing, topic) }
	// The model is "" without a priority. Otherwise it is an existing topic. If all of the queue's topics are missing, it is the first
	// by name. Because missing is sorted, that model is created before the topics that need it.
	model := p.queue().LeaderModel(exists)
	if model != "" && exists(model) {
		size, err = size.Like(ctx, p.client, model)
		if err != nil {
			return err
		}
	}
	var topics []newtopic.Topic
	for _, name := range missing {
		t := newtopic.Topic{Name: name, Kind: newtopic.Ordinary, Size: size}
		if name != model {
			t.LeadersOf = model
		}
		topics = append(topics, t)
	}
	p.NewTopics, err = newtopic.Validate(ctx, p.client, topics...)
	p.warn(newtopic.Warnings(p.NewTopics)...)
	return err
}
