package bucketrestore

import (
	"fmt"
	"maps"

	"github.com/gracchus-mq/gracchus/broker/backup"
	"github.com/gracchus-mq/gracchus/broker/internal/configs"
	"github.com/gracchus-mq/gracchus/broker/offline"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// target is the stopped broker that gets the topics from a bucket, and its ZooKeeper.
type target struct {
	offline.Stopped // has Session (ZooKeeper), Existing (the present znodes), Store (the logs) and Dirs
	settings        *config.Settings
	znodes          *backup.TieredRestore // writes the topics to ZooKeeper, and knows of an interrupted restore
	broker          int32                 // −1 if its id has to be generated
}

func newTarget(settings *config.Settings, stopped offline.Stopped) (_ *target, err error) {
	t := &target{Stopped: stopped, settings: settings}
	if t.znodes, err = backup.NewTieredRestore(stopped.Existing, stopped.Dirs); err != nil {
		return nil, err
	}
	if err := t.findBrokerID(); err != nil {
		return nil, err
	}
	// Load the dynamic configuration, because logs must be opened with the settings that the broker would give them.
	// Invalid values are ignored, as the broker ignores them.
	defaults, err := t.storedConfig(zkmeta.DefaultConfig(zkmeta.BrokerEntities))
	if err != nil {
		return nil, err
	}
	settings.SetClusterDefaults(defaults)
	overrides, err := t.storedConfig(zkmeta.BrokerConfig(t.broker))
	settings.SetBrokerOverrides(overrides)
	return t, err
}

// findBrokerID takes the broker's id from the settings, the log directories or an interrupted restore. They must agree.
func (t *target) findBrokerID() error {
	configuredID := t.settings.Broker().ID
	storedID := t.Store.Directories.Meta().BrokerID
	if configuredID >= 0 && storedID >= 0 && configuredID != storedID {
		return fmt.Errorf("broker.id is %d, but the log directories belong to broker %d", configuredID, storedID)
	}
	t.broker = max(configuredID, storedID) // an id that is missing is -1
	if topics, broker := t.znodes.Unfinished(); len(topics) > 0 {
		if t.broker >= 0 && t.broker != broker {
			return fmt.Errorf("an interrupted restore has begun on broker %d: repeat it with that broker's settings", broker)
		}
		t.broker = broker
	}
	return nil
}

// storedConfig returns the dynamic configuration that ZooKeeper has for a broker or topic, or nil.
func (t *target) storedConfig(entity zkmeta.ConfigEntity) (map[string]string, error) {
	data := t.Existing.Data(entity.Path())
	if len(data) == 0 {
		return nil, nil
	}
	return zkmeta.DecodeConfig(entity, data)
}

// restoredConfig returns the settings of a restored topic. exists means that ZooKeeper already has the topic, for example from
// a restored backup of the metadata.
//
// A new topic gets tiered storage and unlimited retention, because its real settings are lost and the defaults could delete records.
// An existing topic that is not tiered gets these settings on top of its own. An existing tiered topic keeps its settings. That is
// safe: after a backup was restored, retention waits until the operator has confirmed the settings.
func (t *target) restoredConfig(topic string, exists bool) (map[string]string, error) {
	if !exists {
		return configs.KeepEverythingTiered(t.settings), nil
	}
	overrides, err := t.storedConfig(zkmeta.TopicConfig(topic))
	if err != nil {
		return overrides, err
	}
	if t.settings.Topic(overrides).RemoteStorage { // the topic is tiered already
		return overrides, nil
	}
	merged := map[string]string{}
	maps.Copy(merged, overrides)
	maps.Copy(merged, configs.KeepEverythingTiered(t.settings))
	return merged, nil
}
