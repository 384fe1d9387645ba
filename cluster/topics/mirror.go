package topics

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file has the rules for the topics of mirrors. Only a mirror creates such a topic, and gives it partitions and the
// source's settings. A client can only ask for another state (mirror_states.go).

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
func (m *Manager) ConfigureMirrored(ctx context.Context, topic string, state mirrorconfig.State, edit func(values map[string]string) error) error {
	return m.updateConfigs(ctx, topic, func(overrides map[string]string) error {
		if mirrorconfig.StateOf(overrides) != state {
			return nil
		}
		return edit(overrides)
	}, nil, false)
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
	if mirrorconfig.StateOf(configs) == mirrorconfig.NoState || !dynconfig.IsTiered(configs) {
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
	switch state := mirrorconfig.StateOf(configs); {
	case err != nil:
		return err
	case req.ForMirror && state != mirrorconfig.Following:
		return errors.New("the topic does not follow any more")
	case state == mirrorconfig.Fenced:
		return apierror.New(kerr.PolicyViolation, "The topic '%s' is fenced, because it moves to another cluster. Add the partitions there.", req.Name)
	case !req.ForMirror && state.IsCopy():
		return apierror.New(kerr.PolicyViolation, "The topic '%s' follows another cluster through the mirror '%s'. Add the partitions there.",
			req.Name, configs[mirrorconfig.TopicMirror])
	}
	return nil
}
