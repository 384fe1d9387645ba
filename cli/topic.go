package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/text"
)

// topicCommand returns the commands for topics.
func topicCommand() *cobra.Command {
	return parent(&cobra.Command{
		Use:     "topic",
		Aliases: []string{"topics"},
		Short:   "List, describe, create, change and delete topics",
		Long: `Lists, describes, creates, changes and deletes topics of a Kafka cluster.

` + exitCodes,
		Example: `  gracchus topic list
  gracchus topic create orders --partitions 3
  gracchus topic describe orders
  gracchus topic alter orders --partitions 6
  gracchus topic delete orders`,
	}, topicListCommand, topicDescribeCommand, topicCreateCommand, topicAlterCommand, topicMoveCommand, topicMoveDiskCommand, topicElectCommand, topicTrimCommand, topicDeleteCommand)
}

// listedTopic is a topic of "topic list --json".
type listedTopic struct {
	Name              string `json:"name"`
	Partitions        int    `json:"partitions"`
	ReplicationFactor int    `json:"replicationFactor"`
	Internal          bool   `json:"internal"`
}

func topicListCommand(c *connection) *cobra.Command {
	var quiet, excludeInternal bool
	list := withJSON(&cobra.Command{
		Use:   "list",
		Short: "List the topics with their partitions and replicas",
		Long: `Lists the topics with the number of their partitions and of the replicas of each.

In a pipe there is no header, and tabs separate the columns.`,
		Example: `  gracchus topic list
  gracchus topic list --quiet | grep orders
  gracchus topic list --json | jq '.[] | select(.replicationFactor < 3) | .name'`,
		Args: exactly(0, ""),
		RunE: c.action(func(ctx context.Context, cl cluster, cmd *cobra.Command, _ []string) error {
			topics, err := cl.admin.ListTopicsWithInternal(ctx)
			if err != nil {
				return err
			}
			if excludeInternal {
				topics.FilterInternal()
			}
			listed := []listedTopic{}
			for _, name := range topics.Names() {
				t := topics[name]
				listed = append(listed, listedTopic{t.Topic, len(t.Partitions), t.Partitions.NumReplicas(), t.IsInternal})
			}
			table := newTable(cmd.OutOrStdout(), "TOPIC", "PARTITIONS", "REPLICAS")
			if quiet {
				table = newTable(cmd.OutOrStdout(), "TOPIC")
			}
			for _, t := range listed {
				if quiet {
					table.add(t.Name)
					continue
				}
				table.add(t.Name, t.Partitions, t.ReplicationFactor)
			}
			return printResult(cmd, listed, table.print)
		}),
	})
	list.Flags().BoolVarP(&quiet, "quiet", "q", false, "print only the names")
	list.Flags().BoolVar(&excludeInternal, "exclude-internal", false, "leave out the topics of the brokers themselves, such as __consumer_offsets")
	return list
}

// withJSON adds the flag --json to a command.
func withJSON(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().Bool("json", false, "print JSON")
	return cmd
}

// wantsJSON reports whether a command has got --json.
func wantsJSON(cmd *cobra.Command) bool {
	wanted, _ := cmd.Flags().GetBool("json") // a command without the flag prints no JSON
	return wanted
}

// printResult prints the result of a command as JSON if the command has got --json. Otherwise it calls printText.
func printResult(cmd *cobra.Command, result any, printText func() error) error {
	if wantsJSON(cmd) {
		return printJSON(cmd.OutOrStdout(), result)
	}
	return printText()
}

func topicCreateCommand(c *connection) *cobra.Command {
	var wanted topicSize
	var configs []string
	var ifNotExists bool
	create := &cobra.Command{
		Use:   "create TOPIC...",
		Short: "Create topics",
		Long:  "Creates topics. Without --partitions and --replication-factor the brokers use their defaults.",
		Example: `  gracchus topic create orders --partitions 3 --replication-factor 2
  gracchus topic create prices --config cleanup.policy=compact
  gracchus topic create orders payments --if-not-exists`,
		Args: atLeast(1, "the name of a topic"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := wanted.check(cmd); err != nil {
				return err
			}
			given, err := parseConfigs("config", configs)
			if err != nil {
				return err
			}
			values := map[string]*string{}
			for _, p := range given {
				values[p.name] = &p.value
			}
			return c.do(cmd, func(ctx context.Context, cl cluster) error {
				created, err := cl.admin.CreateTopics(ctx, wanted.partitions, wanted.replicas, values, args...)
				if err != nil {
					return err
				}
				return eachTopic(args, func(name string) error {
					r, err := created.On(name, nil)
					err = cmp.Or(err, r.Err)
					switch {
					case ifNotExists && errors.Is(err, kerr.TopicAlreadyExists):
						fmt.Fprintf(cmd.OutOrStdout(), "topic %s exists already\n", printable(name))
						return nil
					case errors.Is(err, kerr.InvalidPartitions) && wanted.partitions < 0, errors.Is(err, kerr.InvalidReplicationFactor) && wanted.replicas < 0:
						return explained(err, r.ErrMessage+" (brokers before Kafka 2.4 need --partitions and --replication-factor)", "topic %s", name)
					case err != nil:
						return explained(err, r.ErrMessage, "topic %s", name)
					}
					fmt.Fprintf(cmd.OutOrStdout(), "created topic %s%s\n", name, size(r))
					return nil
				})
			})
		},
	}
	wanted.add(create)
	create.Flags().Lookup("partitions").Usage = "number of partitions"
	create.Flags().StringArrayVar(&configs, "config", nil, "a configuration of the topic, as `name=value`; may be repeated")
	create.Flags().BoolVar(&ifNotExists, "if-not-exists", false, "topics that exist are no error, and stay as they are")
	return create
}

// size describes a new topic. Brokers before Kafka 2.4 do not tell its size.
func size(r kadm.CreateTopicResponse) string {
	if r.NumPartitions <= 0 {
		return ""
	}
	return fmt.Sprintf(" with %s and %s", text.Count(int(r.NumPartitions), "partition"), text.Count(int(r.ReplicationFactor), "replica"))
}

// eachTopic calls do for each item, and returns all errors.
func eachTopic[T any](items []T, do func(T) error) error {
	var errs []error
	for _, item := range items {
		errs = append(errs, do(item))
	}
	return errors.Join(errs...)
}

func topicAlterCommand(c *connection) *cobra.Command {
	var partitions, factor int
	var flags *planFlags
	alter := &cobra.Command{
		Use:   "alter TOPIC... --partitions N | --replication-factor N",
		Short: "Add partitions to topics, or change their number of replicas",
		Long: `Adds partitions to topics. The number of partitions can only grow.

Records with the same key then go to another partition than before. So the brokers
refuse a relay topic while it has half messages or timers with an id. To change the
configuration of a topic, use "gracchus config alter".

--replication-factor adds or removes replicas. The flags for plans belong to it.
` + planHelp,
		Example: `  gracchus topic alter orders --partitions 6
  gracchus topic alter orders --replication-factor 3 --execute`,
		Args:              atLeast(1, "the name of a topic"),
		ValidArgsFunction: c.completeTopics(0),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("replication-factor") {
				return alterReplicationFactor(cmd, c, flags, args, factor)
			}
			if partitions < 1 {
				return usageError("say how many partitions the topic shall have, with --partitions, or how many replicas, with --replication-factor")
			}
			for _, name := range []string{"execute", "throttle", "no-wait", "ignore-racks", "json"} {
				if cmd.Flags().Changed(name) {
					return usageError("--%s belongs to --replication-factor; --partitions has no plan, and acts at once", name)
				}
			}
			return c.do(cmd, func(ctx context.Context, cl cluster) error {
				altered, err := cl.admin.UpdatePartitions(ctx, partitions, args...)
				if err != nil {
					return err
				}
				return eachTopic(args, func(name string) error {
					r, err := altered.On(name, nil)
					err = cmp.Or(err, r.Err)
					if err != nil {
						return explained(err, r.ErrMessage, "topic %s", name)
					}
					fmt.Fprintf(cmd.OutOrStdout(), "topic %s has %s\n", name, text.Count(partitions, "partition"))
					return nil
				})
			})
		},
	}
	alter.Flags().IntVarP(&partitions, "partitions", "p", 0, "number of partitions after the change")
	alter.Flags().IntVarP(&factor, "replication-factor", "r", 0, "number of replicas of each partition after the change")
	flags = addPlanFlags(alter)
	return alter
}

func topicDeleteCommand(c *connection) *cobra.Command {
	var ifExists bool
	remove := withYes(&cobra.Command{
		Use:   "delete TOPIC...",
		Short: "Delete topics with all their records",
		Long:  "Deletes topics with all their records. It warns if a queue or a relay topic needs one. On a terminal it asks first.",
		Example: `  gracchus topic delete orders
  gracchus topic delete orders payments --yes --if-exists`,
		Args:              atLeast(1, "the name of a topic"),
		ValidArgsFunction: c.completeTopics(0),
		RunE: func(cmd *cobra.Command, args []string) error {
			what := "topic " + args[0]
			if len(args) > 1 {
				what = "the topics " + strings.Join(args, ", ")
			}
			if err := c.do(cmd, func(ctx context.Context, cl cluster) error {
				warnOfQueues(ctx, cl, cmd.ErrOrStderr(), args)
				return warnOfRelays(ctx, cl, cmd.ErrOrStderr(), args)
			}); err != nil {
				return err
			}
			if err := confirm(cmd, "Delete %s with all records?", what); err != nil {
				return err
			}
			return c.do(cmd, func(ctx context.Context, cl cluster) error {
				deleted, err := cl.admin.DeleteTopics(ctx, args...)
				if err != nil {
					return err
				}
				return eachTopic(args, func(name string) error {
					r, err := deleted.On(name, nil)
					err = cmp.Or(err, r.Err)
					if ifExists && errors.Is(err, kerr.UnknownTopicOrPartition) {
						return nil
					}
					if err != nil {
						return explained(err, r.ErrMessage, "topic %s", name)
					}
					fmt.Fprintf(cmd.OutOrStdout(), "deleted topic %s\n", name)
					return nil
				})
			})
		},
	})
	remove.Flags().BoolVar(&ifExists, "if-exists", false, "topics that do not exist are no error")
	return remove
}

// existingTopics returns the named topics, and an error for each one that does not exist.
func existingTopics(ctx context.Context, client *kadm.Client, names []string) (kadm.TopicDetails, error) {
	found, err := client.ListTopics(ctx, names...)
	if err != nil {
		return nil, err
	}
	return found, eachTopic(names, func(name string) error { return explained(found[name].Err, "", "topic %s", name) })
}
