package mirrors

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// Fence closes topics of a source for producers. Open transactions can still end.
type Fence struct {
	fenceKind
	OnClose func(topics []string)

	recent recentEnds
	// closed has the topics whose fence all brokers obey. own has those that this Fence may have set.
	closed, own map[string]bool
}

const notObeyed = "broker %d of the source does not obey the fence yet"

// fenceKind is how a source closes a topic: stateFence or aclFence.
type fenceKind interface {
	// prepare returns an error if the topics cannot get a fence.
	prepare(ctx context.Context, topics []string) (preparation, error)
	// present returns the topics that have a fence.
	present(ctx context.Context, topics []string) (map[string]bool, error)
	add(ctx context.Context, topics []string) error
	// check returns an error unless all brokers obey the fences.
	check(ctx context.Context, topics []string) error
	remove(ctx context.Context, topics []string) error
	// Removal returns the command that removes a fence by hand.
	Removal() string
}

// preparation is what a source has before it gets a fence.
type preparation struct {
	present  map[string]bool // the topics that have one already
	warnings []string        // of side effects
}

// NewFence checks that a client of the mirror's source can close its topics. It changes nothing.
func NewFence(ctx context.Context, source *kgo.Client, m *Mirror) (_ *Fence, warnings []string, _ error) {
	metadata, err := admin.Brokers(ctx, source)
	if err != nil {
		return nil, nil, err
	}
	if is, want := text.OrEmpty(metadata.ClusterID), m.Settings[mirrorconfig.ClusterID]; is != want {
		return nil, nil, fmt.Errorf("it leads to the cluster %q, but the source is %q; correct its bootstrap.servers", is, want)
	}
	versions, err := admin.Versions(ctx, source)
	if err != nil {
		return nil, nil, err
	}
	f := &Fence{fenceKind: aclFence{source}, OnClose: func([]string) {}, recent: recentEnds{}, closed: map[string]bool{}, own: map[string]bool{}}
	if admin.HasFeature(versions, feature.Mirror, 2) {
		f.fenceKind = stateFence{source}
	}
	prepared, err := f.prepare(ctx, f.open(m))
	return f, prepared.warnings, err
}

// open returns the topics that still need their fence. It leaves out promoted ones: their source may have taken over again.
func (f *Fence) open(m *Mirror) []string {
	return slices.DeleteFunc(m.Names(mirrorconfig.Following, mirrorconfig.Stopping), func(name string) bool { return f.closed[name] })
}

// set closes topics. It also repeats a fence that exists, because an interrupted change may not have reached all brokers.
func (f *Fence) set(ctx context.Context, topics []string) error {
	prepared, err := f.prepare(ctx, topics) // some may be new
	if err != nil {
		return fmt.Errorf("the fence: %w", err)
	}
	for _, name := range topics {
		f.own[name] = f.own[name] || !prepared.present[name]
	}
	if err := f.add(ctx, topics); err != nil {
		return fmt.Errorf("the fence: %w", err)
	}
	if err := Poll(ctx, After(smallLag), func() error { return f.check(ctx, topics) }); err != nil {
		return err
	}
	for _, name := range topics {
		f.closed[name] = true
	}
	f.OnClose(topics)
	return nil
}

// Unfence removes the fences that this switch has set, unless another command has switched their topics meanwhile. kept has
// the other topics that may have a fence: an operator may have set it.
func (s *Switch) Unfence(ctx context.Context, before *Mirror) (removed, kept []string, err error) {
	now, err := Find(ctx, s.Client, s.Mirror)
	if err != nil {
		now = before // the producers must not wait for this cluster
	}
	for _, name := range slices.Sorted(maps.Keys(s.Fence.own)) {
		if s.Fence.own[name] && !now.stateOf(name).IsSwitched() {
			removed = append(removed, name)
		}
	}
	if len(removed) > 0 {
		if err := Poll(ctx, After(s.Patience), func() error { return s.Fence.remove(ctx, removed) }); err != nil {
			return nil, removed, err
		}
	}
	kept = slices.DeleteFunc(now.Names(mirrorconfig.Following), func(name string) bool { return s.Fence.own[name] })
	present, err := s.Fence.present(ctx, kept)
	return removed, slices.DeleteFunc(kept, func(name string) bool { return !present[name] }), err
}
