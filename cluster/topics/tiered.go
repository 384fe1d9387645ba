package topics

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
)

// This file refuses the changes after which brokers would not find remote segments. The rules also hold on a broker
// without tiered storage, because other brokers may have it. The "metadata topic", __remote_log_metadata, lists the remote
// segments of all tiered topics.

// checkTiered checks a change of a topic's overrides. before is nil for a new topic.
func checkTiered(topic string, before, after map[string]string) error {
	was := dynconfig.IsTiered(before)
	is := dynconfig.IsTiered(after)
	switch {
	case was && !is && dynconfig.CanBeTiered(topic): // the brokers' own topics ignore the setting, so they may lose it
		return apierror.New(kerr.InvalidConfig, "The topic '%s' uses tiered storage, so %s must stay true. "+
			"Without it, consumers would lose the remote records. "+
			"To end it, copy the records to another topic, and delete this one.", topic, remoteconfig.TopicEnable)
	case is && !was && !dynconfig.CanBeTiered(topic):
		return apierror.New(kerr.InvalidConfig, "The topic '%s' has the brokers' own state, and cannot use tiered storage. Remove %s.",
			topic, remoteconfig.TopicEnable)
	case topic == remoteconfig.MetadataTopicName && strings.Contains(after["cleanup.policy"], "compact"):
		return apierror.New(kerr.InvalidConfig, "The topic '%s' cannot be compacted, because its records have no keys. "+
			"Keep cleanup.policy=delete.", topic)
	}
	return nil
}

func checkTieringTopicExpansion(topic string) error {
	if topic != remoteconfig.MetadataTopicName {
		return nil
	}
	return apierror.New(kerr.InvalidPartitions, "The topic '%s' cannot get more partitions. "+
		"Brokers would look for remote segments in the wrong ones.", topic)
}

// ErrListsSegments refuses to delete the topic that lists the remote segments. It names no tiered topic, because the
// client may not be allowed to describe them.
var ErrListsSegments = apierror.New(kerr.InvalidRequest, "The topic '%s' lists the remote segments. "+
	"Delete all topics with %s=true first.",
	remoteconfig.MetadataTopicName, remoteconfig.TopicEnable)

func (m *Manager) checkMetadataDeletion(ctx context.Context, topic string) error {
	if topic != remoteconfig.MetadataTopicName {
		return nil
	}
	tiered, err := dynconfig.TieredTopics(ctx, m.zk.Configs)
	if err != nil {
		return err
	}
	view := m.view.Snapshot()
	for name := range tiered {
		if _, exists := view.Topic(name); exists { // ZooKeeper may have the configuration of a topic that does not exist
			return ErrListsSegments
		}
	}
	return nil
}
