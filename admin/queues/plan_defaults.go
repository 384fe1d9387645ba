package queues

import (
	"context"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/lists"
)

// planDefaults gives a new queue the settings that suit jobs (see [Defaults]), as far as the brokers accept them. It also fills
// p.earlySettings, which are stored before the group is created:
//
//   - The defaults. If they were stored later, an interruption could lose them: a repeated command would find an existing queue,
//     and give it no defaults.
//   - The user's settings groupconfig.Order and groupconfig.Paused, so that they already apply to the first record.
func (p *planner) planDefaults(ctx context.Context) error {
	// Two kinds of queues get the defaults: a new one, and one whose settings a restore from a backup has lost. PlanCreation always
	// stores the setting fromOldest. So if a queue has its own value for that setting, its settings were not lost.
	hasOwnOffsetReset := p.present[fromOldest.Name].Dynamic()
	lostSettings := p.Exists && !hasOwnOffsetReset && p.isLost(ctx)
	if p.Exists && !lostSettings {
		if p.hasNoUserValue(onlyCommitted.Name) { // the isolation level, whose default is read_uncommitted
			p.warn(fmt.Sprintf("queue %s also gets the records of aborted transactions; to leave them out, set %s=%s",
				p.wish.Name, onlyCommitted.Name, onlyCommitted.Value))
		}
		return nil
	}
	acceptedDefaults, warnings, err := p.prober().Defaults(ctx, p.wish.LetterTopic, p.hasNoUserValue)
	if err != nil {
		return err
	}
	appliesAlready := func(d admin.Property) bool { return p.present.Text(d.Name) == d.Value }
	isOrderOrPause := func(set admin.Property) bool { return set.Name == groupconfig.Order || set.Name == groupconfig.Paused }
	newDefaults := lists.WithoutFunc(acceptedDefaults, appliesAlready)
	p.earlySettings = slices.Concat(newDefaults, lists.Filter(p.Change.Set, isOrderOrPause))
	p.add(newDefaults...)
	p.warn(warnings...)
	return nil
}

// isLost reports whether a restore has brought the queue back without its settings.
func (p *planner) isLost(ctx context.Context) bool {
	for _, t := range admin.RestoredTopics(ctx, p.client, p.wish.Topics...) {
		if slices.Contains(t.LostQueues, p.wish.Name) {
			return true
		}
	}
	return false
}
