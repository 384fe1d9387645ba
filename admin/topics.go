package admin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/protocol"
)

// ExistingTopics returns the named topics, and an error for each one that does not exist.
func ExistingTopics(ctx context.Context, client *kadm.Client, names []string) (kadm.TopicDetails, error) {
	found, err := client.ListTopics(ctx, names...)
	if err != nil {
		return nil, err
	}
	return found, explain.Each(names, func(name string) error { return explain.For(found[name].Err, "", "topic %s", name) })
}

// IsOwnTopic reports whether a topic belongs to the brokers. Metadata responses do not mark __remote_log_metadata as
// internal, because Kafka's brokers write to it as ordinary clients.
func IsOwnTopic(name string) bool {
	switch name {
	case protocol.ConsumerOffsetsTopic, protocol.TransactionStateTopic, protocol.ShareGroupStateTopic, remoteconfig.MetadataTopicName:
		return true
	}
	return false
}
