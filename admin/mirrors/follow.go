package mirrors

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// A command calls Plan to select and check the topics, Begin to let them follow, and Compare to find those that have diverged. Each
// step repeats after an error, for up to f.Patience (see Poll).

// Follow makes topics that already exist here follow a mirror, for example on the way back after a switch. It also repairs
// diverged topics. If it is interrupted after any step, it can be repeated.
type Follow struct {
	Command
	Topics  *mirrorconfig.Pattern // nil selects the mirror's topics, and all that match its pattern
	Discard bool                  // records that only this cluster has may be deleted
}

// FollowPlan says what becomes of the selected topics.
type FollowPlan struct {
	Following         []string // these are already set to follow
	Fenced, Writable  []string // these will begin to follow; at present they are fenced, or take writes
	Promoted          []string // those of Writable that the mirror has copied before
	Searches          bool     // the mirror looks for new topics
	Refused, Warnings Obstacles
	// Trims are ranges of offsets that will be deleted here, because a copy drops all records below the source's log start offset.
	Trims []OffsetRange
}

// Names returns the topics that are to follow.
func (p *FollowPlan) Names() []string { return slices.Concat(p.Following, p.Fenced, p.Writable) }

// Plan selects and checks the topics. Its only effect on the cluster is that the brokers refresh their view of the mirror at once.
func (f *Follow) Plan(ctx context.Context) (plan *FollowPlan, err error) {
	err = Poll(ctx, After(f.Patience), func() error {
		// Refresh makes the group coordinators notice that a topic is promoted, before Begin ends that state. Only then will they
		// replace the offsets that groups have committed here by those of the source.
		m, err := Refresh(ctx, f.Client, f.Mirror)
		if err != nil {
			return err
		}
		candidates, err := f.candidates(ctx, m)
		if err != nil {
			return err
		}
		plan, err = f.plan(ctx, m, candidates)
		return err
	})
	return plan, err
}

// plan sorts the selected topics into the lists of a FollowPlan. The state Discarding, in which a diverged topic is being
// truncated, counts as following.
func (f *Follow) plan(ctx context.Context, m *Mirror, candidates map[string]mirrorstatus.Candidate) (*FollowPlan, error) {
	plan := &FollowPlan{Searches: m.Settings[mirrorconfig.Topics] != ""}
	plan.Following = slices.DeleteFunc(m.Names(mirrorconfig.Following, mirrorconfig.Discarding), func(name string) bool {
		return f.Topics != nil && !f.Topics.MatchesTopic(name)
	})
	if len(candidates) == 0 {
		return plan, nil
	}
	if m.OwnRetention() {
		plan.Warnings.add("mirror "+m.Name, "its own retention will delete records here, whatever the source keeps")
	}
	names := slices.Sorted(maps.Keys(candidates))
	logs := admin.ListLogs(ctx, kadm.NewClient(f.Client), names...)
	for _, name := range names {
		c := candidates[name]
		if c.Error != "" {
			return nil, fmt.Errorf("topic %s: %s", name, c.Error)
		}
		if c.Refusal != "" {
			plan.Refused.addLasting(name, "%s", c.Refusal)
			continue
		}
		found, err := f.compareStarts(m, name, c, logs)
		if err != nil {
			return nil, explain.For(err, "", "topic %s", name)
		}
		plan.Warnings = append(plan.Warnings, found.warnings...)
		if len(found.refusals) > 0 {
			plan.Refused = append(plan.Refused, found.refusals...)
			continue
		}
		plan.Trims = append(plan.Trims, found.trims...)
		switch {
		case c.Fenced:
			plan.Fenced = append(plan.Fenced, name)
		case m.Has(name): // the mirror has copied it before, and a switch has promoted it
			plan.Writable = append(plan.Writable, name)
			plan.Promoted = append(plan.Promoted, name)
		default:
			plan.Writable = append(plan.Writable, name)
		}
	}
	return plan, logs.Err
}

// Begin lets the planned topics follow, which makes them refuse producers. For the topics that follow already, it writes a
// setting again with the same value. That makes the brokers reload the topic's settings, in case an earlier, interrupted change
// has not reached them.
func (f *Follow) Begin(ctx context.Context, plan *FollowPlan) error {
	mirror := setting(mirrorconfig.TopicMirror, f.Mirror)
	return Poll(ctx, After(f.Patience), func() error {
		if err := alterAllOrNone(ctx, f.Client, slices.Concat(plan.Fenced, plan.Writable), mirror, toState(mirrorconfig.Following)); err != nil {
			return err
		}
		return alterTopics(ctx, f.Client, plan.Following, mirror)
	})
}

// Compare waits until each partition of the topics follows or has stopped. It keeps waiting while there is progress. It returns
// the forks of the diverged partitions.
func (f *Follow) Compare(ctx context.Context, topics []string) (m *Mirror, forks []Fork, err error) {
	err = pollWhileProgress(ctx, f.Patience, func() (err error) {
		m, err = Refresh(ctx, f.Client, f.Mirror)
		if err != nil {
			return err
		}
		m = m.keepOnly(topics)
		waiting := append(m.NotCompared(), m.notFollowing()...)
		// A lasting obstacle, such as a diverged partition, is a result. Waiting would not change it.
		waiting = slices.DeleteFunc(waiting, func(o Obstacle) bool { return o.Lasting })
		for _, name := range topics {
			if !m.stateOf(name).ExpectsSource() {
				waiting.add(name, "another command has switched or deleted it")
			}
		}
		if len(waiting) > 0 {
			return waiting
		}
		forks, err = f.askForForks(ctx, m)
		return err
	})
	return m, forks, err
}
