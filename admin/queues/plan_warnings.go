package queues

import (
	"context"
	"fmt"
	"strings"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// addFinalWarnings adds the warnings about the complete change: p.wish, and the settings that follow from it.
func (p *planner) addFinalWarnings(ctx context.Context) {
	q := p.queue()
	setsPriority := admin.HasProperty(p.Change.Set, groupconfig.TopicPriority)
	wishHasTopics := len(p.wish.Topics) > 0
	if setsPriority && len(q.Topics) > 0 {
		p.warn(q.UnreadTopicWarnings()...)
	}
	if (setsPriority || wishHasTopics) && len(q.Priority) > 0 && len(q.Topics) > 0 {
		p.warn(q.LeaderWarnings(p.leaders(ctx))...)
	}
	if (p.setsLetterTopic() || wishHasTopics) && q.LetterTopic != "" {
		p.warn(q.SafetyWarnings(p.safetyByTopic(ctx))...)
		p.warn(LoopWarnings([]Queue{q}, Visible(ctx, p.client))...)
	}
	if p.Exists { // a new group has nothing to lose
		p.reviewLosses()
	}
}

// reviewLosses finds what the change could destroy, and stores the result in the plan's embedded admin.Review.
func (p *planner) reviewLosses() {
	earlierWarnings := p.Review.Warnings // from p.warn
	p.Review = p.Change.Review(admin.ConfigState{Values: p.present, Err: p.settingsReadErr})
	p.Review.Warnings = append(earlierWarnings, p.Review.Warnings...)
}

// leaders returns the leaders that the queue's topics will have, or nil if the brokers do not respond within a few seconds.
func (p *planner) leaders(ctx context.Context) map[string][]int32 {
	ctx, cancel := admin.WarningContext(ctx)
	defer cancel()
	metadata, err := admin.Metadata(ctx, p.client, p.topics...)
	if err != nil {
		return nil // the warning is optional, and gracchus doctor makes the same check
	}
	leaders := map[string][]int32{}
	for _, t := range metadata.Topics {
		leaders[text.OrEmpty(t.Topic)] = Leaders(t.Partitions)
	}
	for _, t := range p.NewTopics {
		leaders[t.Name] = LeadersLike(leaders[t.LeadersOf], t.Partitions) // a new topic may get the leaders of the topic LeadersOf
	}
	return leaders
}

// warnOfOtherType warns of settings that a group of this type ignores. It is no error, because an empty group can change its type.
func (p *planner) warnOfOtherType(g admin.Group) {
	if g.Err != nil {
		return
	}
	var ignored []string
	for _, set := range p.wish.Set {
		if !groupconfig.AppliesTo(g.Type, set.Name) {
			ignored = append(ignored, set.Name)
		}
	}
	if len(ignored) > 0 {
		p.warn(fmt.Sprintf("group %s ignores %s while it has the type %s", g.Name, strings.Join(ignored, ", "), g.Type))
	}
}
