package topics

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// This file has the rules for the copies of mirrors. Only the mirror may create a copy, add partitions to it, and give it the
// source's settings. One of the topic's settings is its mirror state, for example "following" while the mirror copies records. A
// client can only request another state (see mirror_states.go).
//
// This cluster can also be the source of a mirror that runs elsewhere. A topic here then has the state "fenced" while its copy takes
// over.

// StoredTopic is a topic in ZooKeeper.
type StoredTopic struct {
	Configs  map[string]string
	Deleting bool
	Err      error // why Configs could not be read, or nil
}

// Stored reads the topics from ZooKeeper, but not those whose names are in except. A topic that is being deleted has only
// Deleting set, and is in the result even if it is in except.
func Stored(ctx context.Context, zk *zkmeta.Client, except map[string]bool) (map[string]StoredTopic, error) {
	names, err := zk.Topics.List(ctx, nil)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return except[name] })
	configs, err := zk.Configs.GetAll(ctx, lists.Map(names, zkmeta.TopicConfig))
	if err != nil {
		return nil, err
	}
	all := make(map[string]StoredTopic, len(names))
	for i, name := range names {
		all[name] = StoredTopic{Configs: configs[i].Values, Err: configs[i].Err}
	}
	deleting, err := zk.Topics.DeletionRequests(ctx, nil)
	for _, name := range deleting {
		all[name] = StoredTopic{Deleting: true}
	}
	return all, err
}

// ConfigureMirrored lets edit change the settings of a mirror's topic. If the topic is no longer in the given state, edit
// is not called.
func (m *Manager) ConfigureMirrored(ctx context.Context, topic string, state mirrorconfig.State, edit func(values map[string]string) error) error {
	editIfInState := func(overrides map[string]string) error {
		if mirrorconfig.StateOf(overrides) != state {
			return nil
		}
		return edit(overrides)
	}
	return m.updateConfigs(ctx, topic, editIfInState, updateOptions{forMirror: true})
}

// checkNewMirrored applies the rules of mirrors to a new topic. A client's topic must have no mirror settings. A mirror's
// topic gets the id of its source, which must not be in use here.
func (m *Manager) checkNewMirrored(ctx context.Context, req CreateRequest, configs map[string]string) error {
	if req.SourceID.IsZero() { // the request comes from a client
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
	// A deleted copy of the same source had the same id. If its segments in tiered storage are still being deleted, that could
	// also delete segments of the new topic.
	deletions, err := m.zk.RemoteDeletions.List(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(deletions, func(d zkmeta.RemoteDeletion) bool { return d.ID == req.SourceID }) {
		return errors.New("the remote segments of an earlier copy are still being deleted")
	}
	return m.checkMirroredTiering(ctx, req.Name, req.SourceID, configs)
}

// checkMirroredTiering checks a mirror's topic that becomes tiered. Such a topic has the same object keys as its source, so
// the two clusters must not share a remote store.
func (m *Manager) checkMirroredTiering(ctx context.Context, topic string, id protocol.TopicID, configs map[string]string) error {
	if mirrorconfig.StateOf(configs) == mirrorconfig.NoState || !dynconfig.IsTiered(configs) {
		return nil
	}
	if err := m.cfg.CheckOwnStore(ctx, topic, id); err != nil {
		return apierror.New(kerr.InvalidConfig, "The topic '%s' has the id of its source, "+
			"so it needs a bucket or prefix that only this cluster uses: %v", topic, err)
	}
	return nil
}

// checkMirroredExpansion checks a request for more partitions. A mirror may add them only to a topic that still follows its
// source. A client is not allowed to add them to a fenced topic or to a copy.
func checkMirroredExpansion(req CreatePartitionsRequest, configs map[string]string) error {
	state := mirrorconfig.StateOf(configs)
	switch {
	case req.ForMirror && state != mirrorconfig.Following:
		return errors.New("the topic does not follow any more")
	case state == mirrorconfig.Fenced:
		return apierror.New(kerr.PolicyViolation, "The topic '%s' is fenced, because it moves to another cluster. "+
			"Add the partitions there.", req.Name)
	case !req.ForMirror && state.IsCopy():
		return apierror.New(kerr.PolicyViolation, "The topic '%s' follows another cluster through the mirror '%s'. "+
			"Add the partitions there.",
			req.Name, configs[mirrorconfig.TopicMirror])
	}
	return nil
}
