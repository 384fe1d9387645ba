package dynconfig

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Op is one change of one configuration value of a topic or broker.
type Op struct {
	Name  string
	Value *string
	Op    kmsg.IncrementalAlterConfigOp // ignored by AlterConfigs
}

// Update changes the configuration of an entity in ZooKeeper with edit. With validateOnly it calls edit and writes nothing. It
// notifies no broker.
func Update(ctx context.Context, zk *zkmeta.Configs, entity zkmeta.ConfigEntity, edit func(map[string]string) error, validateOnly bool) error {
	if !validateOnly {
		return ClientError(zk.Update(ctx, entity, edit))
	}
	stored, err := zk.Get(ctx, entity)
	if err != nil {
		return err
	}
	return edit(stored)
}

// Replace replaces the whole content of values with the values of ops, as AlterConfigs does. It skips ops without a value.
func Replace(values map[string]string, ops []Op) {
	clear(values)
	for _, o := range ops {
		if o.Value != nil {
			values[o.Name] = *o.Value
		}
	}
}

// properties describes the properties of one type of entity, as far as appending to a list and subtracting from it need that.
type properties struct {
	known  func(name string) bool
	list   func(name string) bool
	preset func(name string) string // returns the default value of a list
}

// ApplyToTopic changes the overrides of a topic, for IncrementalAlterConfigs (KIP-339).
func ApplyToTopic(overrides map[string]string, ops []Op) error {
	return apply(overrides, ops, properties{known: config.IsTopicConfig, list: config.IsTopicList, preset: config.TopicListDefault})
}

func apply(values map[string]string, ops []Op, all properties) error {
	for _, o := range ops {
		if o.Op == kmsg.IncrementalAlterConfigOpDelete {
			delete(values, o.Name)
			continue
		}
		if o.Value == nil {
			return apierror.New(kerr.InvalidRequest, "Null value not supported for : %s", o.Name)
		}
		if o.Op == kmsg.IncrementalAlterConfigOpSet {
			values[o.Name] = *o.Value
			continue
		}
		edit, verb := config.AppendToList, "append"
		if o.Op == kmsg.IncrementalAlterConfigOpSubtract {
			edit = config.SubtractFromList
			verb = "subtract"
		}
		if !all.known(o.Name) {
			return apierror.New(kerr.InvalidConfig, "Unknown config name: %s", o.Name)
		}
		if !all.list(o.Name) {
			return apierror.New(kerr.InvalidConfig, "Config value %s is not allowed for config key: %s", verb, o.Name)
		}
		current, set := values[o.Name]
		if !set {
			current = all.preset(o.Name)
		}
		values[o.Name] = edit(current, *o.Value)
	}
	return nil
}
