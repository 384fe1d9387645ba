package mirrors

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// Fence makes topics of a mirror's source refuse producers, so that a promotion loses no record. Transactions that have begun can
// still end.
type Fence struct {
	fenceKind
	OnSet func(topics []string) // is called when all brokers obey the fence of these topics

	lag       lagTracker      // tells whether the copy's lag is small enough to set the fence
	obeyed    map[string]bool // the topics whose fence all brokers obey
	addedByUs map[string]bool // true for the topics that had no fence before this Fence tried to set one
}

// obeyTimeout is how long Fence.set waits for the source's brokers to obey a new fence.
const obeyTimeout = 5 * time.Second

// fenceKind is how a source fences a topic: by a topic setting (stateFence), or, if the source lacks that, by ACLs (aclFence).
type fenceKind interface {
	// prepare returns an error if the topics cannot get a fence.
	prepare(ctx context.Context, topics []string) (preparation, error)
	fencedByTopic(ctx context.Context, topics []string) (map[string]bool, error)
	add(ctx context.Context, topics []string) error
	// check returns an error unless all brokers obey the fences.
	check(ctx context.Context, topics []string) error
	remove(ctx context.Context, topics []string) error
	// Removal returns the command that removes a fence by hand.
	Removal() string
}

// notObeyed is the format with which fenceKind.check names a broker.
const notObeyed = "broker %d of the source does not obey the fence yet"

type preparation struct {
	alreadyFenced map[string]bool // by topic
	warnings      []string        // about the limits of this kind of fence
}

// NewFence checks that source is a client of the mirror's source, and that it can fence the mirror's topics. It changes
// nothing.
func NewFence(ctx context.Context, source *kgo.Client, m *Mirror) (_ *Fence, warnings []string, _ error) {
	metadata, err := admin.Brokers(ctx, source)
	if err != nil {
		return nil, nil, err
	}
	got := text.OrEmpty(metadata.ClusterID)
	want := m.Settings[mirrorconfig.ClusterID]
	if got != want { // the caller puts the name of the client's properties file before this message
		return nil, nil, fmt.Errorf("it leads to the cluster %q, but the source is %q; correct its bootstrap.servers", got, want)
	}
	versions, err := admin.Versions(ctx, source)
	if err != nil {
		return nil, nil, err
	}
	f := &Fence{
		fenceKind: aclFence{source},
		OnSet:     func([]string) {},
		lag:       lagTracker{},
		obeyed:    map[string]bool{},
		addedByUs: map[string]bool{},
	}
	if admin.HasFeature(versions, feature.Mirror, feature.MirrorLevel) {
		f.fenceKind = stateFence{source}
	}
	prepared, err := f.prepare(ctx, f.topicsToFence(m))
	return f, prepared.warnings, err
}

// topicsToFence returns the topics that still need their fence. It leaves out promoted topics, because their producers may have
// moved back to the source.
func (f *Fence) topicsToFence(m *Mirror) []string {
	return slices.DeleteFunc(m.Names(mirrorconfig.Following, mirrorconfig.Stopping), func(name string) bool { return f.obeyed[name] })
}

// set fences topics, and waits until all brokers obey. If a topic already has a fence, set writes it again, because an
// interrupted change may not have reached all brokers.
func (f *Fence) set(ctx context.Context, topics []string) error {
	prepared, err := f.prepare(ctx, topics) // check again, because the mirror may have got new topics since NewFence
	if err != nil {
		return fmt.Errorf("the fence: %w", err)
	}
	for _, name := range topics {
		// Record this before f.add, which might fail halfway. Never reset a true value: a second call of set finds the fence of the
		// first call, and would take that fence for somebody else's.
		f.addedByUs[name] = f.addedByUs[name] || !prepared.alreadyFenced[name]
	}
	if err := f.add(ctx, topics); err != nil {
		return fmt.Errorf("the fence: %w", err)
	}
	if err := Poll(ctx, After(obeyTimeout), func() error { return f.check(ctx, topics) }); err != nil {
		return err
	}
	for _, name := range topics {
		f.obeyed[name] = true
	}
	f.OnSet(topics)
	return nil
}

// Unfence lets the source's producers write again after a failed switch. It removes the fences that this switch has set,
// except for the topics that are Stopping or Promoted by now. If it cannot find out which those are, it removes no fence.
// Another command may have promoted the topics, and both clusters would then take writes.
//
// mayRemain lists the topics whose fences the operator may have to remove by hand. If the removal fails, these are the fences of this
// switch. Otherwise they are those that somebody else has set.
func (s *Switch) Unfence(ctx context.Context) (removed, mayRemain []string, err error) {
	ours := slices.DeleteFunc(slices.Sorted(maps.Keys(s.Fence.addedByUs)), func(name string) bool { return !s.Fence.addedByUs[name] })
	m, err := s.findWithRetries(ctx)
	if err != nil {
		return nil, ours, fmt.Errorf("it is unknown whether another command has promoted the topics: %w", err)
	}
	toRemove := slices.DeleteFunc(ours, func(name string) bool { return m.stateOf(name).IsSwitched() })
	if len(toRemove) > 0 {
		if err := Poll(ctx, After(s.Patience), func() error { return s.Fence.remove(ctx, toRemove) }); err != nil {
			return nil, toRemove, err // none is known to be removed, so all may remain
		}
	}
	mayRemain, err = s.Fence.fencedByOthers(ctx, m)
	return toRemove, mayRemain, err
}

// fencedByOthers returns the Following topics whose fence someone else, such as an operator, has set.
func (f *Fence) fencedByOthers(ctx context.Context, m *Mirror) ([]string, error) {
	others := slices.DeleteFunc(m.Names(mirrorconfig.Following), func(name string) bool { return f.addedByUs[name] })
	hasFence, err := f.fencedByTopic(ctx, others)
	return slices.DeleteFunc(others, func(name string) bool { return !hasFence[name] }), err
}
