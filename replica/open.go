package replica

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
)

// logOpener finds or creates the log for a RoleChange, which is the controller's order to lead or follow one partition.
// For a batch of changes, the caller first calls readConfigsForNewLogs and noteMissing, then checkTopicID and open for each
// change, and at the end refreshConfigs. Safe for concurrent use.
type logOpener struct {
	store         *storage.Store
	readConfig    func(ctx context.Context, topic string) (*config.Topic, error)
	refreshConfig func(topic string)      // requests a new reading of the topic's configuration; may be nil
	topicExisted  func(topic string) bool // reports whether the topic existed when this process started; may be nil
}

// topicConfig is a topic's configuration, or the error of reading it.
type topicConfig struct {
	cfg *config.Topic
	err error
}

// readConfigsForNewLogs reads the configurations of the topics that get a new log. An existing log already
// has its configuration.
func (o *logOpener) readConfigsForNewLogs(ctx context.Context, changes []RoleChange) map[string]topicConfig {
	configs := map[string]topicConfig{}
	for i := range changes {
		topic := changes[i].Partition.Topic
		if _, done := configs[topic]; done {
			continue
		}
		if _, here := o.store.Log(changes[i].Partition); !here {
			cfg, err := o.readConfig(ctx, topic)
			configs[topic] = topicConfig{cfg, err}
		}
	}
	return configs
}

// noteMissing finds the logs that are not here, although an earlier process of this broker may have had them. It puts the new,
// empty logs in doubt.
func (o *logOpener) noteMissing(changes []RoleChange, configs map[string]topicConfig) {
	if o.topicExisted == nil {
		return
	}
	for i := range changes {
		c := &changes[i]
		_, here := o.store.Log(c.Partition)
		// IsNew means that the partition cannot have been on this broker before.
		if !here && !c.IsNew && o.topicExisted(c.Partition.Topic) {
			cfg := configs[c.Partition.Topic].cfg // without one, the log is not created, and the next attempt notes it again
			o.store.Doubts.NoteMissing(c.Partition, cfg == nil || cfg.IsDurable())
		}
	}
}

// open returns the partition's log and creates it if necessary.
func (o *logOpener) open(c *RoleChange, configs map[string]topicConfig) (*commitlog.Log, error) {
	if log, ok := o.store.Log(c.Partition); ok {
		return log, log.Metadata.SetTopicID(c.TopicID)
	}
	tc, ok := configs[c.Partition.Topic]
	if !ok { // the log existed during readConfigsForNewLogs; the request of a newer controller has deleted it since
		return nil, fmt.Errorf("%v was deleted meanwhile: %w", c.Partition, kerr.UnknownTopicOrPartition)
	}
	if tc.err != nil {
		return nil, fmt.Errorf("create %v: read the topic's configuration: %w", c.Partition, tc.err)
	}
	if addedByReassignment := c.IsNew && len(c.Adding) > 0; addedByReassignment { // other brokers already have the partition
		return o.store.CreateAdded(c.Partition, c.TopicID, tc.cfg)
	}
	return o.store.Create(c.Partition, c.TopicID, tc.cfg, c.IsNew)
}

// refreshConfigs asks for another read of the configurations of new logs. Otherwise a log would miss a
// change that was made after readConfigsForNewLogs, but before the log existed.
func (o *logOpener) refreshConfigs(configs map[string]topicConfig) {
	if o.refreshConfig == nil {
		return
	}
	for topic, tc := range configs {
		if tc.err == nil {
			o.refreshConfig(topic)
		}
	}
}

// checkTopicID compares the topic's id with that of the log, if there is a log.
func (o *logOpener) checkTopicID(c *RoleChange) error {
	log, ok := o.store.Log(c.Partition)
	if !ok || !hasOtherID(log, c.TopicID) {
		return nil
	}
	return fmt.Errorf("%v has topic id %v in %s and not %v: %w",
		c.Partition, log.Metadata.TopicID(), log.Dir(), c.TopicID, kerr.InconsistentTopicID)
}
