package declared

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Cluster is the present state of a cluster, as far as a plan or an export needs it. A topic that was asked for is missing
// only if the brokers have said that it does not exist.
type Cluster struct {
	topics map[string]presentTopic
	queues map[string]presentQueue
	acls   []admin.ACL
	quotas []admin.Quotas

	streams         map[string]admin.ConfigValues // the settings of streams groups
	hiddenStreams   error                         // why the settings of some streams groups could not be read for an export
	streamsWarnings map[string][]string           // by topic: warnings that more partitions can stop a streams application

	authorizer admin.Authorizer // empty unless the file changes ACLs

	// These are empty unless the file has rules for topics. An export has only rules and hiddenRules.
	rules            admin.Rules
	hiddenRules      error // why the rules could not be read
	ruleFacts        admin.RuleFacts
	ruleBroker       int32 // a broker that enforces rules
	creationDefaults creationDefaults

	topicDefaults admin.TopicDefaults // empty unless the file has a new topic
	visibleQueues []queues.Queue      // empty unless the file changes where dead letters go; probeQueues fills it
}

// Read reads the topics, queues, ACLs, quotas and rules that a file mentions. The user needs no permissions on anything else.
func Read(ctx context.Context, client *kgo.Client, f *File) (c *Cluster, err error) {
	c = &Cluster{}
	if names := f.mentionedTopics(); len(names) > 0 {
		c.topics, err = readTopics(ctx, client, f.topics, names...)
		if err != nil {
			return nil, err
		}
		c.readTopicDefaults(ctx, client, names)
		c.readStreamsWarnings(ctx, client, f)
	}
	if len(f.rules) > 0 {
		if err := c.readRules(ctx, client); err != nil {
			return c, fmt.Errorf("cannot read the rules for topics: %w", err)
		}
	}
	c.queues, err = readQueues(ctx, client, slices.Sorted(maps.Keys(f.queues)))
	if err != nil {
		return c, err
	}
	if err := c.probeQueues(ctx, client, f); err != nil {
		return c, err
	}
	c.streams, err = readGroupSettings(ctx, client, slices.Sorted(maps.Keys(f.streams)))
	if err != nil {
		return c, err
	}
	if len(f.acls) > 0 {
		if err := c.readACLs(ctx, client, f); err != nil {
			return c, err
		}
	}
	if len(f.quotas) > 0 {
		c.quotas, err = admin.FindQuotas(ctx, client)
	}
	return c, err
}

// readTopicDefaults reads the brokers' defaults for new topics, if one of the named topics does not exist.
func (c *Cluster) readTopicDefaults(ctx context.Context, client *kgo.Client, names []string) {
	missing := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, exists := c.topics[name]
		return exists
	})
	if len(missing) == 0 {
		return
	}
	ctx, cancel := admin.WarningContext(ctx)
	defer cancel()
	// The defaults come from validating the creation of a topic. Any missing name will do; Min only makes the choice repeatable.
	c.topicDefaults = admin.ReadTopicDefaults(ctx, kadm.NewClient(client), slices.Min(missing))
}

// ReadAll asks for everything that a file can declare, and that the user may see.
func ReadAll(ctx context.Context, client *kgo.Client) (c *Cluster, err error) {
	c = &Cluster{}
	c.topics, err = readTopics(ctx, client, nil)
	if err != nil {
		return nil, err
	}
	groups, err := listGroups(ctx, client)
	if err != nil {
		return nil, fmt.Errorf("cannot list the queues: %w", err)
	}
	c.queues, err = readQueues(ctx, client, admin.Names(admin.OfType(groups, admin.ShareGroup)))
	if err != nil {
		return nil, err
	}
	if err := c.readListedStreams(ctx, client, groups); err != nil {
		return nil, err
	}
	c.acls, err = admin.AllACLs(ctx, client)
	if err != nil && !errors.Is(err, kerr.SecurityDisabled) { // a cluster without an authorizer simply has no ACLs
		return nil, err
	}
	c.quotas, err = admin.FindQuotas(ctx, client)
	if err != nil {
		return nil, err
	}
	return c, c.readRulesForExport(ctx, client)
}

// listGroups returns all groups. It fails if a partition of __consumer_offsets has no leader, because no broker would list
// that partition's groups.
func listGroups(ctx context.Context, client *kgo.Client) ([]admin.Group, error) {
	metadata, err := admin.Metadata(ctx, client, protocol.ConsumerOffsetsTopic)
	if err != nil {
		return nil, err
	}
	for _, t := range metadata.Topics {
		if slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader < 0 }) {
			return nil, kerr.CoordinatorNotAvailable
		}
	}
	return admin.ListGroups(ctx, client)
}
