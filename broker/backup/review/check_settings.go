package review

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/protocol"
)

// settingsFacts is what ZooKeeper and this broker's logs say about the settings of the topics and of their queues.
type settingsFacts struct {
	topicOverrides   map[string]dynconfig.Overrides
	groupHasSettings map[string]bool
	inLogs           traces // the relay topics and queues that have written their state to this broker's logs
}

func (c checker) readSettingsFacts(ctx context.Context, comparisons map[string]*comparison) (*settingsFacts, error) {
	overrides, err := dynconfig.TopicConfigs(ctx, c.zk.Configs)
	if err != nil {
		return nil, fmt.Errorf("read the topics' configurations: %w", err)
	}
	groups, err := c.zk.Configs.Groups(ctx, nil)
	if err != nil {
		return nil, fmt.Errorf("list the groups that have settings: %w", err)
	}
	hasSettings := map[string]bool{}
	for _, group := range groups {
		hasSettings[group] = true
	}
	inLogs, err := c.findTraces(ctx, comparisons)
	if err != nil {
		return nil, err
	}
	return &settingsFacts{topicOverrides: overrides, groupHasSettings: hasSettings, inLogs: inLogs}, nil
}

// markForConfirmation records in a restored topic what the operator must confirm: settings that would delete records, the topic's
// role as a relay topic, and the queues that read the topic.
func (c checker) markForConfirmation(topic *Topic, name string, id protocol.TopicID, facts *settingsFacts) {
	overrides := facts.topicOverrides[name].Values
	if !topic.Confirmed && topic.Deletes == "" {
		topic.Deletes = deletingSettings(c.Settings.Topic(overrides), c.IsInternal(name))
	}
	hasRelaySettings := relayconfig.Enabled(overrides)
	hasRelayLog := facts.inLogs.relays[name]
	topic.markRelay(hasRelaySettings, hasRelayLog)
	queues := slices.Concat(facts.inLogs.queuesByID[id.String()], facts.inLogs.queuesByName[name])
	topic.addQueues(queues, facts.groupHasSettings)
}

// deletingSettings lists the settings of a topic that can delete records, or returns "". The operator must confirm these
// after a restore, because they may be outdated. internal means that the topic belongs to a coordinator.
func deletingSettings(cfg *config.Topic, internal bool) string {
	var all []string
	if cfg.Delete && cfg.RetentionMS >= 0 {
		all = append(all, fmt.Sprintf("retention.ms=%d", cfg.RetentionMS))
	}
	if cfg.Delete && cfg.RetentionBytes >= 0 {
		all = append(all, fmt.Sprintf("retention.bytes=%d", cfg.RetentionBytes))
	}
	// Coordinators read only the latest record of each key, so their topics lose nothing by compaction.
	if cfg.Compact && !internal {
		all = append(all, "cleanup.policy=compact")
	}
	if cfg.UncleanLeaderElection {
		all = append(all, "unclean.leader.election.enable=true")
	}
	return strings.Join(all, " ")
}
