package queues

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

// planner fills a Plan. It begins with the Wish, and its methods add what follows from that.
type planner struct {
	*Plan
	client          *kgo.Client
	groupSettings   *admin.GroupSettings // validates changes at the brokers
	settingsReadErr error                // why Plan.present could not be read; nil if it was
}

// PlanChange plans a change of the settings of a group, which need not exist and need not be a queue. It changes nothing.
func PlanChange(ctx context.Context, client *kgo.Client, w Wish) (*Plan, error) {
	p, err := newPlanner(ctx, client, w)
	if err != nil {
		return nil, err
	}
	g := lookUp(ctx, client, w.Name)
	p.Exists = !g.Missing()
	p.warnOfOtherType(g)
	p.UselessDeletions = p.Change.UselessDeletions(admin.ConfigState{Values: p.present, Err: p.settingsReadErr})
	if err := p.fitDeliveries(ctx); err != nil {
		return nil, err
	}
	if admin.HasProperty(w.Set, groupconfig.TopicPriority) || p.setsLetterTopic() {
		p.topics = Topics(ctx, client, w.Name) // the checks of these two settings need the queue's topics
	}
	if err := p.planDeadLetters(ctx); err != nil {
		return nil, err
	}
	if !p.Exists && len(w.Set) > 0 {
		p.warn(fmt.Sprintf("there is no group %s, so the settings apply when it is created; if the name is a mistake, delete them again",
			w.Name))
	}
	p.addFinalWarnings(ctx)
	return p.Plan, nil
}

// lookUp returns what the brokers say about a group within a few seconds.
func lookUp(ctx context.Context, client *kgo.Client, name string) admin.Group {
	ctx, cancel := admin.WarningContext(ctx)
	defer cancel()
	g, _ := admin.GroupState(ctx, client, name) // g.Err has the error
	return g
}

// newPlanner validates the settings of a wish at the brokers, reads the present settings, and plans the kind of lock.
func newPlanner(ctx context.Context, client *kgo.Client, w Wish) (*planner, error) {
	group, err := admin.OpenGroupSettings(ctx, client, w.Name)
	if err != nil {
		return nil, err
	}
	if err := group.Validate(ctx, w.Set, w.Remove); err != nil {
		return nil, err
	}
	change := admin.ConfigChange{Resource: admin.GroupResource(w.Name), Set: slices.Clone(w.Set), Remove: w.Remove}
	p := &planner{Plan: &Plan{Change: change, wish: w}, client: client, groupSettings: group}
	found, err := admin.DescribeWithDefaults(ctx, group.Broker, change.Resource.Type, []string{w.Name})
	if err != nil && !errors.Is(err, kerr.GroupAuthorizationFailed) { // a change does not need the right to read
		return nil, err
	}
	p.present = found[w.Name]
	p.settingsReadErr = err
	p.planTimedLock()
	return p, nil
}

// planTimedLock goes back from session locks to locks that expire, if the wish asks for that. A session lock lasts as long as the
// worker that holds the record.
func (p *planner) planTimedLock() {
	if p.wish.TimedLock && !p.touches(groupconfig.Lock) && p.Value(groupconfig.Lock) == sessionLock {
		p.add(admin.Property{Name: groupconfig.Lock, Value: timedLock})
		p.warn(fmt.Sprintf("the locks of queue %s no longer last as long as their workers", p.wish.Name))
	}
}

// fitDeliveries raises the delivery limit if it is too low for the queue's list of retry back-offs (see [Limit]). A limit that the
// user has chosen is left as it is.
func (p *planner) fitDeliveries(ctx context.Context) (err error) {
	if !p.touches(groupconfig.RetryBackoff) && !p.touches(groupconfig.DeliveryLimit) {
		return nil
	}
	limit := NewLimit(p.Value(groupconfig.RetryBackoff), p.Value(groupconfig.DeliveryLimit))
	if limit.IsTooLow() && p.hasNoUserValue(groupconfig.DeliveryLimit) {
		limit, err = p.prober().Raise(ctx, limit)
		if err != nil {
			return err
		}
	}
	if limit.RaisedFrom > 0 {
		p.add(limit.Setting())
	}
	p.warn(limit.Warnings(p.wish.Name)...)
	return nil
}

// touches reports whether the change sets or deletes a setting.
func (p *planner) touches(name string) bool {
	return admin.HasProperty(p.Change.Set, name) || slices.Contains(p.Change.Remove, name)
}

// hasNoUserValue reports whether the user has chosen no value for a setting, either in this change or in an earlier one.
func (p *planner) hasNoUserValue(name string) bool {
	return !p.touches(name) && !p.present[name].Dynamic()
}

func (p *planner) add(set ...admin.Property) { p.Change.Set = append(p.Change.Set, set...) }

func (p *planner) warn(warnings ...string) { p.Warnings = append(p.Warnings, warnings...) }

// prober returns a Prober, which finds out by validation which values the brokers accept for the queue.
func (p *planner) prober() Prober {
	return Prober{Group: p.groupSettings, Present: p.present, Set: p.Change.Set, Remove: p.Change.Remove}
}

// queue returns the queue as it will be after the change.
func (p *planner) queue() Queue {
	return Queue{
		Name:        p.wish.Name,
		Topics:      p.topics,
		Priority:    groupconfig.SplitList(p.Value(groupconfig.TopicPriority)),
		LetterTopic: p.Value(groupconfig.DeadLetterTopic),
	}
}
