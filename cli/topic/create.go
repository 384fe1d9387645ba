package topic

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/text"
)

func createCommand(c *connect.Flags) *cobra.Command {
	var wanted newtopic.Size // the partitions and the replication factor; −1 means the brokers' default
	var configs []string
	var ifNotExists bool
	var tiers tierFlags
	create := &cobra.Command{
		Use:   "create TOPIC...",
		Short: "Create topics",
		Long: `Creates topics. Without --partitions and --replication-factor the brokers use their defaults.
Times and sizes in --config may have units, as in retention.ms=7d and retention.bytes=10GiB.

With --tiered the brokers upload the topic's segments to their remote store (gracchus.remote.url),
and remove them from their disks after --local-retention. retention.ms still deletes records,
also from the store. Its default is 7 days.`,
		Example: `  gracchus topic create orders --partitions 3 --replication-factor 2
  gracchus topic create prices --config cleanup.policy=compact
  gracchus topic create events --tiered --local-retention 1h --config retention.ms=-1
  gracchus topic create orders payments --if-not-exists`,
		Args: cmdline.AtLeast(1, "the name of a topic"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cmdline.CheckSize(cmd, wanted); err != nil {
				return err
			}
			values, err := tiers.newTopicSettings(cmd, configs)
			if err != nil {
				return err
			}
			return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
				return creation{cmd: cmd, cluster: cl, size: wanted, settings: values, tiers: &tiers, ifNotExists: ifNotExists}.run(ctx, args)
			})
		},
	}
	cmdline.AddSize(create, &wanted)
	tiers.add(create)
	create.Flags().Lookup("partitions").Usage = "`number` of partitions"
	create.Flags().StringArrayVar(&configs, "config", nil, "a configuration of the topic, as `name=value`; may be repeated")
	create.Flags().BoolVar(&ifNotExists, "if-not-exists", false, "topics that exist are no error, and stay as they are")
	return create
}

// creation is one run of "topic create".
type creation struct {
	cmd         *cobra.Command
	cluster     connect.Cluster
	size        newtopic.Size
	settings    map[string]string
	tiers       *tierFlags
	ifNotExists bool
}

func (c creation) run(ctx context.Context, names []string) error {
	created, err := c.create(ctx, names...)
	if err != nil {
		return err
	}
	deadline := time.Now().Add(admin.CreationWait)
	return explain.Each(names, func(name string) error {
		r := created[name]
		// A topic that is still being deleted blocks its name. With --if-not-exists the user expects the topic to exist
		// afterwards, so try again until the deletion has ended.
		for c.ifNotExists && isBeingDeleted(r) && time.Now().Before(deadline) {
			if err := async.Sleep(ctx, 100*time.Millisecond); err != nil {
				break // ctx has ended; report the last response, which says more than the error of ctx
			}
			again, err := c.create(ctx, name)
			if err != nil {
				return err
			}
			r = again[name]
		}
		return c.report(ctx, r)
	})
}

// create sends one CreateTopics request, and returns a response for each name. A name that the broker has left out gets an error.
func (c creation) create(ctx context.Context, names ...string) (kadm.CreateTopicResponses, error) {
	settings := map[string]*string{}
	for name, value := range c.settings {
		settings[name] = &value
	}
	created, err := c.cluster.Admin.CreateTopics(ctx, c.size.Partitions, c.size.Replicas, settings, names...)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		r, missingErr := created.On(name, nil)
		r.Topic = name
		if missingErr != nil {
			r.Err = missingErr
		}
		created[name] = r
	}
	return created, nil
}

// isBeingDeleted reports whether the name belongs to a topic that is being deleted. explain.For recognises that in the broker's message.
func isBeingDeleted(r kadm.CreateTopicResponse) bool {
	return errors.Is(explain.For(r.Err, r.ErrMessage, "topic %s", r.Topic), explain.ErrBeingDeleted)
}

// report prints the result for one topic, or returns its error.
func (c creation) report(ctx context.Context, r kadm.CreateTopicResponse) error {
	out := c.cmd.OutOrStdout()
	// Old brokers refuse the −1 that asks for their default.
	defaultPartitionsRefused := errors.Is(r.Err, kerr.InvalidPartitions) && c.size.Partitions < 0
	defaultReplicasRefused := errors.Is(r.Err, kerr.InvalidReplicationFactor) && c.size.Replicas < 0
	defaultRefused := defaultPartitionsRefused || defaultReplicasRefused
	switch {
	case c.ifNotExists && errors.Is(r.Err, kerr.TopicAlreadyExists) && !isBeingDeleted(r):
		fmt.Fprintf(out, "topic %s exists already\n", output.Printable(r.Topic))
		return nil
	case defaultRefused && lacksDefaults(ctx, c.cluster):
		const hint = " (brokers before Kafka 2.4 need --partitions and --replication-factor)"
		return explain.For(r.Err, r.ErrMessage+hint, "topic %s", r.Topic)
	case r.Err != nil:
		err := explain.For(r.Err, r.ErrMessage, "topic %s", r.Topic)
		const flagForSettings = "--config"
		return c.tiers.explain(err, flagForSettings) // adds advice if the broker has refused tiered storage
	}
	fmt.Fprintf(out, "created topic %s%s\n", r.Topic, newtopic.SizeText(r))
	// printRetention prints something only for a tiered topic.
	printRetention(out, r.Topic, func(setting string) string { return text.OrEmpty(r.Configs[setting].Value) })
	for _, warning := range admin.DefaultsOf(r).CreationWarnings(r.Topic, int(c.size.Replicas), c.settings) {
		output.Warn(c.cmd.ErrOrStderr(), warning)
	}
	return nil
}

// lacksDefaults reports whether the brokers are too old to choose the size of a new topic.
func lacksDefaults(ctx context.Context, cl connect.Cluster) bool {
	const firstWithDefaults = 4 // the version of CreateTopics
	versions, err := admin.Versions(ctx, cl)
	return err == nil && !admin.Knows(versions, kmsg.CreateTopics, firstWithDefaults)
}
