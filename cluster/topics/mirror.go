package topics

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file has the rules for the topics of mirrors. Only a mirror creates such a topic, and gives it partitions and the
// source's settings. A client can only ask for the switch.

// StoredTopic is a topic in ZooKeeper.
type StoredTopic struct {
	Configs  map[string]string
	Deleting bool
	Err      error // Configs cannot be read
}

// Stored reads all topics from ZooKeeper, except some.
func (m *Manager) Stored(ctx context.Context, except map[string]bool) (map[string]StoredTopic, error) {
	names, err := m.zk.Topics.List(ctx, nil)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return except[name] })
	configs, err := m.Configs(ctx, names)
	if err != nil {
		return nil, err
	}
	all := make(map[string]StoredTopic, len(names))
	for i, name := range names {
		all[name] = StoredTopic{Configs: configs[i].Values, Err: configs[i].Err}
	}
	deleting, err := m.zk.Topics.DeletionRequests(ctx, nil)
	for _, name := range deleting {
		all[name] = StoredTopic{Deleting: true}
	}
	return all, err
}

// ConfigureMirrored changes the settings of a mirror's topic, unless it has left this state meanwhile.
func (m *Manager) ConfigureMirrored(ctx context.Context, topic, state string, edit func(values map[string]string)) error {
	return m.updateConfigs(ctx, topic, func(overrides map[string]string) error {
		if overrides[mirrorconfig.TopicState] == state {
			edit(overrides)
		}
		return nil
	}, nil, false)
}

// asClient returns an edit that leaves the settings of a mirror alone. If it replaces all settings, those stay.
func (m *Manager) asClient(topic string, replaces bool, edit func(map[string]string) error) func(map[string]string) error {
	return func(after map[string]string) error {
		before := maps.Clone(after)
		if err := edit(after); err != nil {
			return err
		}
		state, mirror := before[mirrorconfig.TopicState], before[mirrorconfig.TopicMirror]
		if state == mirrorconfig.Promoted && after[mirrorconfig.TopicState] == mirrorconfig.Stopping {
			after[mirrorconfig.TopicState] = state // a command repeats the switch
		}
		for _, name := range m.settingsOfMirror(mirror, state) {
			old, had := before[name]
			switch value, has := after[name]; {
			case replaces && had && !has:
				after[name] = old
			case value == old && has == had:
			case !replaces && isStepOfSwitch(state, name, value):
			case mirrorconfig.IsTopicSetting(name):
				return errMirrorSetting(name)
			default:
				return apierror.New(kerr.PolicyViolation, "The topic '%s' gets %s from the mirror '%s'. "+
					"Change it at the source, or with --config of gracchus mirror create.", topic, name, mirror)
			}
		}
		if after[mirrorconfig.TopicMirror] == "" {
			for _, name := range mirrorconfig.Notes() {
				delete(after, name)
			}
		}
		return nil
	}
}

// settingsOfMirror returns the settings of a topic that its mirror decides.
func (m *Manager) settingsOfMirror(mirror, state string) []string {
	names := append(mirrorconfig.Notes(), mirrorconfig.TopicMirror, mirrorconfig.TopicState)
	if !mirrorconfig.IsReadOnly(state) {
		return names
	}
	if definition := m.Mirrors()[mirror]; definition != nil {
		names = slices.AppendSeq(names, maps.Keys(definition.Config))
	}
	return slices.Concat(names, mirrorconfig.CopiedSettings(), []string{relayconfig.Enable})
}

// isStepOfSwitch reports whether a change stops a topic that follows, or takes a promoted one out of its mirror.
// Before a return to Kafka, a promoted topic must also lose its state.
func isStepOfSwitch(state, name, value string) bool {
	return state == mirrorconfig.Following && name == mirrorconfig.TopicState && value == mirrorconfig.Stopping ||
		state == mirrorconfig.Promoted && value == ""
}

func errMirrorSetting(name string) error {
	return apierror.New(kerr.InvalidConfig, "Only a mirror sets %s. Use gracchus mirror create, promote or failover.", name)
}

// checkNewMirrored checks what a new topic has to do with mirrors.
func (m *Manager) checkNewMirrored(ctx context.Context, req CreateRequest, configs map[string]string) error {
	if req.SourceID.IsZero() {
		for name := range configs {
			if mirrorconfig.IsTopicSetting(name) {
				return errMirrorSetting(name)
			}
		}
		return nil
	}
	if other, taken := m.view.Snapshot().TopicByID(req.SourceID); taken {
		return fmt.Errorf("the topic %s has the same id here", other.Name)
	}
	deletions, err := m.zk.RemoteDeletions.List(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(deletions, func(d zkmeta.RemoteDeletion) bool { return d.ID == req.SourceID }) {
		return errors.New("the remote segments of an earlier copy are still being deleted")
	}
	return m.checkMirroredTiering(ctx, req.Name, req.SourceID, configs)
}

// checkMirroredTiering checks a topic that becomes tiered. The copy of a topic has the same keys in the store as its source.
func (m *Manager) checkMirroredTiering(ctx context.Context, topic string, id protocol.TopicID, configs map[string]string) error {
	if configs[mirrorconfig.TopicState] == "" || !dynconfig.IsTiered(configs) {
		return nil
	}
	if err := m.cfg.CheckOwnStore(ctx, topic, id); err != nil {
		return apierror.New(kerr.InvalidConfig, "The topic '%s' has the id of its source, so it needs a bucket or prefix that only this cluster uses: %v", topic, err)
	}
	return nil
}

// checkMirroredExpansion lets only the mirror add partitions to a topic that follows, and only to such a topic.
func (m *Manager) checkMirroredExpansion(ctx context.Context, req CreatePartitionsRequest) error {
	configs, err := m.zk.Configs.Get(ctx, zkmeta.TopicConfig(req.Name))
	switch state := configs[mirrorconfig.TopicState]; {
	case err != nil:
		return err
	case req.ForMirror && state != mirrorconfig.Following:
		return errors.New("the topic does not follow any more")
	case !req.ForMirror && mirrorconfig.IsReadOnly(state):
		return apierror.New(kerr.PolicyViolation, "The topic '%s' follows another cluster through the mirror '%s'. Add the partitions there.",
			req.Name, configs[mirrorconfig.TopicMirror])
	}
	return nil
}
