package topics

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// This file decides what a client may change in the settings of a mirror's copy. The mirror controls two sets of settings:
//
//   - The state settings, which mirrorconfig.Topic holds, name the mirror and the topic's state, such as "following". A client
//     may change them only by a valid transition to another state.
//   - The copied settings come from the source or from the mirror's definition. A client may not change them at all.

// guardMirrorSettings wraps a client's edit of a topic's overrides. The result is an edit too, which changes the map in place and
// enforces the rules above. replacesAll means that edit replaces all overrides, as AlterConfigs does. The mirror's settings are
// then kept if the client does not repeat them.
func (m *Mirrors) guardMirrorSettings(ctx context.Context, topic string, replacesAll bool,
	edit func(map[string]string) error,
) func(map[string]string) error {
	return func(overrides map[string]string) error {
		before := maps.Clone(overrides)
		if err := edit(overrides); err != nil {
			return err
		}
		oldState := mirrorconfig.TopicOf(before)
		copied := m.settingsFromMirror(oldState)
		if replacesAll {
			keepMirrorSettings(before, overrides, copied)
			if mirrorconfig.TopicOf(overrides) != oldState { // only an incremental edit may ask for a transition
				return errMirrorSetting(mirrorconfig.TopicState)
			}
		}
		for _, name := range copied {
			was, had := before[name]
			is, has := overrides[name]
			if is != was || has != had {
				return apierror.New(kerr.PolicyViolation, "The topic '%s' gets %s from the mirror '%s'. "+
					"Change it at the source, or with --config of gracchus mirror create.", topic, name, oldState.Mirror)
			}
		}
		return m.applyTransition(ctx, topic, oldState, overrides)
	}
}

// keepMirrorSettings puts the state settings and the copied settings back into after, if the client has left them out.
func keepMirrorSettings(before, after map[string]string, copied []string) {
	for name, value := range before {
		_, repeated := after[name]
		mirrorControlsIt := mirrorconfig.IsTopicSetting(name) || slices.Contains(copied, name)
		if !repeated && mirrorControlsIt {
			after[name] = value
		}
	}
}

// applyTransition checks that a client may take a topic from oldState to the state in overrides. It then writes the complete state
// settings to overrides, which can be more than the client has set.
func (m *Mirrors) applyTransition(ctx context.Context, topic string, oldState mirrorconfig.Topic, overrides map[string]string) error {
	next, needsFeature, err := mirrorconfig.Transition(mirrorconfig.Client, oldState, mirrorconfig.TopicOf(overrides))
	if err != nil {
		return refuseConfig("%v", err)
	}
	next.WriteTo(overrides)
	if !needsFeature {
		return nil
	}
	return m.checkState(ctx, topic, overrides)
}

func (m *Mirrors) settingsFromMirror(t mirrorconfig.Topic) []string {
	if !t.State.IsCopy() {
		return nil
	}
	// relayconfig.Enable is locked too, because a mirror's topic must not become a relay topic.
	names := append(mirrorconfig.CopiedSettings(), relayconfig.Enable)
	if definition := m.All()[t.Mirror]; definition != nil {
		names = slices.AppendSeq(names, maps.Keys(definition.Config))
	}
	return names
}

// checkState checks that a topic may enter its new state, and that all brokers have the feature mirror.version.
func (m *Mirrors) checkState(ctx context.Context, topic string, settings map[string]string) error {
	t := mirrorconfig.TopicOf(settings)
	if protocol.IsOwnTopic(topic) || relayconfig.Enabled(settings) {
		return refuseConfig("Mirrors leave out relay topics, and the brokers' own topics.")
	}
	if t.State == mirrorconfig.Following && m.All()[t.Mirror] == nil {
		return errMirrorSetting(mirrorconfig.TopicState)
	}
	return checkFeature(ctx, m.zk, feature.Mirror, feature.MirrorLevel, refuseConfig)
}

func refuseConfig(format string, args ...any) error {
	return apierror.New(kerr.InvalidConfig, format, args...)
}

func errMirrorSetting(name string) error {
	return refuseConfig("%v", &mirrorconfig.SettingError{Name: name})
}
