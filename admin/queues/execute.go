package queues

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/admin/offsetreset"
)

// Execute carries out the plan. After a failure, the user can repeat the command, whose new plan has only the remaining steps.
// A new queue needs its steps in this order:
//
//  1. The topics are created, so that the queue never names a missing topic.
//  2. p.earlySettings are stored. They must apply from the first record on, as the isolation level must.
//  3. The start offsets are stored, which creates the queue.
//  4. All settings are stored. One of them, fromOldest, makes a partition without a start offset begin at its oldest record. If
//     it came before step 3, a worker that joins in between would get old records, even if the user wants only new ones.
func (p *Plan) Execute(ctx context.Context, client *kgo.Client, report newtopic.Report) error {
	settings, err := admin.OpenGroupSettings(ctx, client, p.wish.Name)
	if err != nil {
		return err
	}
	if err := newtopic.CreateAll(ctx, client, p.NewTopics, report); err != nil {
		return err
	}
	if err := p.makeLetterTopic(ctx, client, report); err != nil {
		return err
	}
	if len(p.wish.Topics) > 0 { // only the creation of a queue names topics
		if err := p.createQueue(ctx, client, settings); err != nil {
			return err
		}
	}
	return settings.AlterAndAwait(ctx, p.Change.Set, p.Change.Remove)
}

// makeLetterTopic creates the dead letter topic, or turns on the setting that lets an existing topic take letters.
func (p *Plan) makeLetterTopic(ctx context.Context, client *kgo.Client, report newtopic.Report) error {
	name := p.wish.LetterTopic
	enable := p.EnablesLetterTopic // the topic exists, and does not take letters yet
	if p.NewLetterTopic != nil {
		// The letter topic gets as many replicas as the queue's topics. When the plan was made, that number may have been unknown
		// for topics that did not exist yet. All of them exist now, so design the letter topic again.
		topic, err := p.designLetterTopic(ctx, client, nil)
		if err != nil {
			return err
		}
		created, err := newtopic.Create(ctx, client, topic, report)
		if err != nil {
			return err
		}
		newtopic.Await(ctx, client, []string{name})
		if created {
			return nil
		}
		// Somebody else has created the topic since the plan was made, perhaps without the setting.
		takes, err := takesLetters(ctx, client, name)
		if err != nil {
			return err
		}
		enable = !takes
	}
	if !enable {
		return nil
	}
	if err := admin.TopicResource(name).Alter(ctx, client, enableLetters, nil); err != nil {
		return err
	}
	report(fmt.Sprintf("topic %s takes dead letters now", name))
	return nil
}

// createQueue does steps 2 and 3 of Execute. If the queue exists, it adds only the start offsets that are missing.
func (p *Plan) createQueue(ctx context.Context, client *kgo.Client, settings *admin.GroupSettings) error {
	w := p.wish
	group, exists, err := Find(ctx, client, w.Name)
	if err != nil {
		return err
	}
	offsets, err := PlanStart(ctx, client, w.Name, exists, w.Topics, offsetreset.Target{Earliest: !w.OnlyNew, Latest: w.OnlyNew})
	if err != nil {
		return err
	}
	if len(p.earlySettings) > 0 {
		if err := settings.AlterAndAwait(ctx, p.earlySettings, nil); err != nil {
			return err
		}
	}
	// SetStart fails while the queue has workers. If the user wants all records, the queue can do without the offsets, because
	// fromOldest has the same effect. With OnlyNew there is no such substitute, so the user gets the error of SetStart.
	hasWorkers := len(group.Members) > 0
	if hasWorkers && !w.OnlyNew {
		return nil
	}
	return SetStart(ctx, client, w.Name, offsets)
}
