package dynconfig

import (
	"context"
	"errors"
	"fmt"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// ErrUnusable is wrapped by errors about configurations that cannot be read or have
// an invalid value.
var ErrUnusable = errors.New("unusable configuration")

// Overrides are the configuration values that are set for a topic itself.
type Overrides struct {
	Values map[string]string
	// Err is set if the configuration cannot be used. Do not treat it as empty then: using
	// the defaults instead could delete records.
	Err error
	// Tiered says that the topic uses tiered storage. It is set even if Err reports an invalid value of another setting.
	Tiered bool
}

// TopicDefaults returns what topics inherit from this broker now.
func TopicDefaults(settings *config.Settings) map[string]string {
	defaults := map[string]string{}
	for _, e := range settings.DescribeTopic(nil) {
		defaults[e.Name] = e.Value
	}
	return defaults
}

// TopicConfigs reads the overrides of all topics. Topics that are not in the result have
// none.
func TopicConfigs(ctx context.Context, zk *zkmeta.Configs) (map[string]Overrides, error) {
	entries, err := topicEntries(ctx, zk)
	if err != nil {
		return nil, err
	}
	overrides := make(map[string]Overrides, len(entries))
	for _, e := range entries {
		overrides[e.Entity.Name()] = validatedOverrides(e)
	}
	return overrides, nil
}

func topicEntries(ctx context.Context, zk *zkmeta.Configs) ([]zkmeta.ConfigEntry, error) {
	entities, err := zk.Entities(ctx, zkmeta.TopicEntities)
	if err != nil {
		return nil, err
	}
	return zk.GetAll(ctx, entities)
}

// TopicConfig reads the overrides of one topic. It returns an error if they cannot be used.
func TopicConfig(ctx context.Context, zk *zkmeta.Configs, topic string) (map[string]string, error) {
	entries, err := zk.GetAll(ctx, []zkmeta.ConfigEntity{zkmeta.TopicConfig(topic)})
	if err != nil {
		return nil, err
	}
	overrides := validatedOverrides(entries[0])
	return overrides.Values, overrides.Err
}

func checkStored(e zkmeta.ConfigEntry, check func(values map[string]string) error) error {
	if e.Err != nil {
		return fmt.Errorf("%w: %w", ErrUnusable, e.Err)
	}
	if err := check(e.Values); err != nil {
		return fmt.Errorf("%w: znode %s: %w", ErrUnusable, e.Entity.Path(), err)
	}
	return nil
}

func validatedOverrides(e zkmeta.ConfigEntry) Overrides {
	if err := checkStored(e, config.CheckTopicValues); err != nil {
		return Overrides{Err: err, Tiered: isTieredEntry(e)}
	}
	return Overrides{Values: e.Values, Tiered: isTieredEntry(e)}
}
