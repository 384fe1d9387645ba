package topics

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Mirrors reads the definitions of the mirrors from the dynamic broker settings, and checks what clients change in the definitions and
// in the settings of the copies. It is safe for concurrent use.
type Mirrors struct {
	zk       *zkmeta.Client
	settings *config.Settings
	parsed   atomic.Pointer[parsedMirrors]
}

type parsedMirrors struct {
	of  *config.Broker // the snapshot of the settings from which all was parsed
	all map[string]*mirrorconfig.Mirror
}

// All returns the mirrors of the cluster by name. The result is shared.
func (m *Mirrors) All() map[string]*mirrorconfig.Mirror {
	parsed := m.parsed.Load()
	settings := m.settings.Broker()
	if parsed == nil || parsed.of != settings {
		parsed = &parsedMirrors{of: settings, all: mirrorconfig.Parse(settings.Mirrors)}
		m.parsed.Store(parsed)
	}
	return parsed.all
}

// isLeftToMirror reports whether a mirror would copy a topic of this name. Such a topic must not be created automatically
// when a client asks for it before the mirror has created it. The mirror would then find the name taken, and skip the topic.
func (m *Mirrors) isLeftToMirror(topic string) bool {
	for _, mirror := range m.All() {
		if mirror.Topics.MatchesTopic(topic) {
			return true
		}
	}
	return false
}

// CheckChange checks a client's change of the settings of all mirrors.
func (m *Mirrors) CheckChange(ctx context.Context, before, after map[string]string) error {
	// OldProducerIDs is stored among the definitions. It records how many producer ids the cluster had handed out before its
	// first mirror.
	if before[mirrorconfig.OldProducerIDs] != after[mirrorconfig.OldProducerIDs] {
		return fmt.Errorf("only the controller sets %s", mirrorconfig.OldProducerIDs)
	}
	if err := mirrorconfig.CheckNotes(before, after); err != nil {
		return err
	}
	old := mirrorconfig.Parse(before)
	next := mirrorconfig.Parse(after)
	for _, name := range slices.Sorted(maps.Keys(next)) {
		if err := m.checkMirror(ctx, old[name], next[name]); err != nil {
			return err
		}
	}
	for name := range old {
		if next[name] == nil {
			if err := m.checkMirrorUnused(ctx, name); err != nil {
				return err
			}
		}
	}
	return m.checkACLMirror(ctx, old, next)
}

// checkMirror checks one definition. old is nil for a new mirror. A definition's Config has settings for the copied topics,
// which replace the settings that these topics have in the source.
func (m *Mirrors) checkMirror(ctx context.Context, old, next *mirrorconfig.Mirror) error {
	sameErrAndConfig := old != nil && fmt.Sprint(old.Err) == fmt.Sprint(next.Err) && maps.Equal(old.Config, next.Config)
	if sameErrAndConfig {
		return nil // the checks below depend on nothing else, and an old mistake must not block other changes
	}
	if next.Err != nil {
		return next.Err
	}
	// Validate next.Config as the settings of a topic. The source's settings are unknown here, so assume a topic that is not
	// compacted and has no limit of retention.
	values := map[string]string{"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1"}
	maps.Copy(values, next.Config)
	if err := m.settings.ValidateTopicAll(values); err != nil {
		return err
	}
	if old == nil {
		return m.checkMirrorFeature(ctx)
	}
	return nil
}

func (m *Mirrors) checkMirrorFeature(ctx context.Context) error {
	// checkFeature builds its error with the function that it is given. This error needs no code of the protocol.
	return checkFeature(ctx, m.zk, feature.Mirror, feature.MirrorLevel, fmt.Errorf)
}

func (m *Mirrors) checkMirrorUnused(ctx context.Context, mirror string) error {
	// Stored may return topics together with an error. A topic that uses the mirror is reported in preference to that error.
	var skipNone map[string]bool
	stored, err := Stored(ctx, m.zk, skipNone)
	for name, t := range stored {
		if t.Configs[mirrorconfig.TopicMirror] == mirror && mirrorconfig.StateOf(t.Configs).IsCopy() {
			return fmt.Errorf("the topic %s still follows the mirror %s; switch it with gracchus mirror promote or failover", name, mirror)
		}
	}
	return err
}
