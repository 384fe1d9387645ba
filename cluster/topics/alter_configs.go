package topics

import (
	"context"
	"errors"
	"maps"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Configs returns the overrides of topics, in the order of topics. A topic that does not exist has no overrides.
func (m *Manager) Configs(ctx context.Context, topics []string) ([]zkmeta.ConfigEntry, error) {
	return m.zk.Configs.GetAll(ctx, lists.Map(topics, zkmeta.TopicConfig))
}

// AlterConfigs replaces the overrides of a topic and notifies all brokers. Null values are left out. The function rights checks that
// the client is allowed to change the settings of a relay topic. The error wraps kerr.UnknownTopicOrPartition, kerr.InvalidConfig,
// kerr.PolicyViolation, the error that rights has returned, or kerr.NotController while the cluster has no controller.
func (m *Manager) AlterConfigs(ctx context.Context, topic string, values []ConfigOp, rights RelayRights, validateOnly bool) error {
	replace := func(overrides map[string]string) error {
		dynconfig.Replace(overrides, values)
		return nil
	}
	const replacesAll = true
	edit := m.Mirrors.guardMirrorSettings(ctx, topic, replacesAll, replace)
	return m.updateConfigs(ctx, topic, edit, updateOptions{rights: rights, validateOnly: validateOnly})
}

// IncrementalAlterConfigs applies single changes to the overrides of a topic (KIP-339) and
// notifies all brokers. Errors are those of AlterConfigs.
func (m *Manager) IncrementalAlterConfigs(ctx context.Context, topic string, ops []ConfigOp, rights RelayRights, validateOnly bool) error {
	apply := func(overrides map[string]string) error { return dynconfig.ApplyToTopic(overrides, ops) }
	const replacesAll = false
	edit := m.Mirrors.guardMirrorSettings(ctx, topic, replacesAll, apply)
	return m.updateConfigs(ctx, topic, edit, updateOptions{rights: rights, validateOnly: validateOnly})
}

type updateOptions struct {
	rights       RelayRights
	validateOnly bool
	forMirror    bool // the change comes from the mirror, and not from a client
}

// updateConfigs lets edit change the overrides of a topic, and validates the result. Unless validateOnly is set, it stores
// the result and notifies all brokers.
func (m *Manager) updateConfigs(ctx context.Context, topic string, edit func(overrides map[string]string) error, opts updateOptions) error {
	if topic == "" {
		return apierror.New(kerr.InvalidRequest, "Default topic resources are not allowed.")
	}
	found, err := m.zk.Topics.Assignments(ctx, []string{topic}, nil)
	if err != nil {
		return err
	}
	// Any other error in found[0] means a malformed assignment. Such a topic exists, so its settings can still be changed.
	if errors.Is(found[0].Err, kerr.UnknownTopicOrPartition) {
		return apierror.New(kerr.UnknownTopicOrPartition, "The topic '%s' does not exist.", topic)
	}
	editAndCheck := func(overrides map[string]string) error {
		// The function edit changes overrides in place, so change.after will have the new values.
		change := overridesChange{topic: topic, before: maps.Clone(overrides), after: overrides, rights: opts.rights}
		if err := edit(overrides); err != nil {
			return err
		}
		if err := m.checkChange(ctx, found[0], change); err != nil {
			return err
		}
		addFixedRelayValues(overrides) // a relay topic has fixed values, such as an unlimited retention
		return m.checkSettingsByRules(ctx, found[0], change, opts.forMirror)
	}
	entity := zkmeta.TopicConfig(topic)
	if err := dynconfig.Update(ctx, m.zk.Configs, entity, editAndCheck, opts.validateOnly); err != nil {
		return err
	}
	if opts.validateOnly {
		return nil
	}
	m.cfg.Logger.Debug("configured a topic", "topic", topic)
	return m.zk.Configs.Notify(ctx, entity)
}

// checkChange validates a change of the overrides of any existing topic. stored is the topic's znode.
func (m *Manager) checkChange(ctx context.Context, stored zkmeta.TopicEntry, change overridesChange) error {
	topic := change.topic
	if err := checkStaysRelay(topic, change.before, change.after); err != nil {
		return err
	}
	if err := checkTiered(topic, change.before, change.after); err != nil {
		return err
	}
	if err := m.settings.ValidateTopicAll(change.after); err != nil {
		if invalid, ok := errors.AsType[*config.InvalidTopicConfig](err); ok {
			return apierror.New(kerr.InvalidConfig, "%s", invalid.AlterMessage(topic))
		}
		return err
	}
	if err := m.checkRelay(ctx, change); err != nil {
		return err
	}
	// Only an empty topic may become a relay topic, because old records would be forwarded and then deleted. The exception is a former
	// relay topic whose settings were lost in a restore.
	becomesRelay := change.makesRelay()
	if becomesRelay && !m.cfg.LostRelay(topic) {
		if err := m.leaders.checkEmpty(ctx, stored); err != nil {
			return err
		}
	}
	becomesTiered := dynconfig.IsTiered(change.after) && !dynconfig.IsTiered(change.before)
	if !becomesTiered {
		return nil
	}
	// The brokers of all replicas must support tiering, and a mirror's topic must not share its remote store with its source.
	brokersErr := m.tiering.newCheck(ctx).run(replicasOf(stored))
	mirrorErr := m.checkMirroredTiering(ctx, topic, stored.ID, change.after)
	if brokersErr != nil {
		return brokersErr
	}
	return mirrorErr
}
