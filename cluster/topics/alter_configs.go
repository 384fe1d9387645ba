package topics

import (
	"cmp"
	"context"
	"errors"
	"maps"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Configs returns the overrides of topics, in their order. If a topic does not exist, it has none.
func (m *Manager) Configs(ctx context.Context, topics []string) ([]zkmeta.ConfigEntry, error) {
	entities := make([]zkmeta.ConfigEntity, len(topics))
	for i, topic := range topics {
		entities[i] = zkmeta.TopicConfig(topic)
	}
	return m.zk.Configs.GetAll(ctx, entities)
}

// AlterConfigs replaces the overrides of a topic and notifies all brokers. Null values are
// left out. The error wraps kerr.UnknownTopicOrPartition, kerr.InvalidConfig, the error of
// rights, or kerr.NotController while the cluster has no controller.
func (m *Manager) AlterConfigs(ctx context.Context, topic string, values []ConfigOp, rights RelayRights, validateOnly bool) error {
	return m.updateConfigs(ctx, topic, m.asClient(ctx, topic, true, func(overrides map[string]string) error {
		dynconfig.Replace(overrides, values)
		return nil
	}), rights, validateOnly)
}

// IncrementalAlterConfigs applies single changes to the overrides of a topic (KIP-339) and
// notifies all brokers. Errors are those of AlterConfigs.
func (m *Manager) IncrementalAlterConfigs(ctx context.Context, topic string, ops []ConfigOp, rights RelayRights, validateOnly bool) error {
	return m.updateConfigs(ctx, topic, m.asClient(ctx, topic, false, func(overrides map[string]string) error {
		return dynconfig.ApplyToTopic(overrides, ops)
	}), rights, validateOnly)
}

func (m *Manager) updateConfigs(ctx context.Context, topic string, edit func(overrides map[string]string) error, rights RelayRights, validateOnly bool) error {
	if topic == "" {
		return apierror.New(kerr.InvalidRequest, "Default topic resources are not allowed.")
	}
	found, err := m.zk.Topics.Assignments(ctx, []string{topic}, nil)
	if err != nil {
		return err
	}
	if errors.Is(found[0].Err, kerr.UnknownTopicOrPartition) {
		return apierror.New(kerr.UnknownTopicOrPartition, "The topic '%s' does not exist.", topic)
	}
	check := func(overrides map[string]string) error {
		change := relayChange{topic: topic, before: maps.Clone(overrides), after: overrides, rights: rights}
		if err := edit(overrides); err != nil {
			return err
		}
		if err := cmp.Or(checkStaysRelay(topic, change.before, overrides), checkTiered(topic, change.before, overrides)); err != nil {
			return err
		}
		err := m.settings.ValidateTopicAll(overrides)
		if invalid, ok := errors.AsType[*config.InvalidTopicConfig](err); ok {
			return apierror.New(kerr.InvalidConfig, "%s", invalid.AlterMessage(topic))
		}
		if err == nil {
			err = m.checkRelay(ctx, change)
		}
		if err == nil && change.enables() && !m.cfg.LostRelay(topic) {
			err = m.checkEmpty(ctx, found[0])
		}
		if err == nil && dynconfig.IsTiered(overrides) && !dynconfig.IsTiered(change.before) {
			err = cmp.Or(m.newTieringCheck(ctx).run(replicasOf(found[0])), m.checkMirroredTiering(ctx, topic, found[0].ID, overrides))
		}
		addStoredRelayValues(overrides)
		return err
	}
	entity := zkmeta.TopicConfig(topic)
	if err := dynconfig.Update(ctx, m.zk.Configs, entity, check, validateOnly); err != nil || validateOnly {
		return err
	}
	m.cfg.Logger.Debug("configured a topic", "topic", topic)
	return m.zk.Configs.Notify(ctx, entity)
}
