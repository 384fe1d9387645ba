// Package topic has the command "topic".
//
// The metadata may name a leader for a waiting partition, although the partition serves nobody. An unclean election ends the wait.
package topic

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/cluster"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
)

// Command returns the commands for topics.
func Command() *cobra.Command {
	return connect.Parent(&cobra.Command{
		Use:     "topic",
		Aliases: []string{"topics"},
		Short:   "List, describe, create, change and delete topics",
		Long: `Lists, describes, creates, changes and deletes topics of a Kafka cluster.

` + exit.Help,
		Example: `  gracchus topic list
  gracchus topic create orders --partitions 3
  gracchus topic describe orders
  gracchus topic alter orders --partitions 6
  gracchus topic delete orders`,
	},
		listCommand, describeCommand, createCommand, alterCommand, cluster.MoveTopicCommand, cluster.MoveDiskCommand,
		electCommand, trimCommand, deleteCommand)
}

// Listed is one topic in the output of "topic list --json".
type Listed struct {
	Name              string `json:"name"`
	Partitions        int    `json:"partitions"`
	ReplicationFactor int    `json:"replicationFactor"`
	Internal          bool   `json:"internal"`
}

// listTopics returns the topics, sorted by name. The replication factor is that of a topic's first partition.
func listTopics(topics []kmsg.MetadataResponseTopic, excludeInternal bool) []Listed {
	listed := []Listed{}
	for _, t := range topics {
		name := text.OrEmpty(t.Topic)
		internal := t.IsInternal || protocol.IsOwnTopic(name) // the metadata does not mark __remote_log_metadata as internal
		one := Listed{Name: name, Partitions: len(t.Partitions), Internal: internal}
		if len(t.Partitions) > 0 {
			one.ReplicationFactor = len(t.Partitions[0].Replicas)
		}
		if one.Internal && excludeInternal {
			continue
		}
		listed = append(listed, one)
	}
	slices.SortFunc(listed, func(a, b Listed) int { return strings.Compare(a.Name, b.Name) })
	return listed
}

func listCommand(c *connect.Flags) *cobra.Command {
	var quiet, excludeInternal bool
	list := cmdline.WithJSON(&cobra.Command{
		Use:   "list",
		Short: "List the topics with their partitions and replicas",
		Long: `Lists the topics with the number of their partitions and of the replicas of each.

In a pipe there is no header, and tabs separate the columns.`,
		Example: `  gracchus topic list
  gracchus topic list --quiet | grep orders
  gracchus topic list --json | jq '.[] | select(.replicationFactor < 3) | .name'`,
		Args: cmdline.Exactly(0, ""),
		RunE: c.Action(func(ctx context.Context, cl connect.Cluster, cmd *cobra.Command, _ []string) error {
			metadata, err := admin.Metadata(ctx, cl)
			if err != nil {
				return err
			}
			listed := listTopics(metadata.Topics, excludeInternal)
			table := output.NewTable(cmd.OutOrStdout(), "TOPIC", "PARTITIONS", "REPLICAS")
			if quiet {
				table = output.NewTable(cmd.OutOrStdout(), "TOPIC")
			}
			for _, t := range listed {
				if quiet {
					table.Add(t.Name)
					continue
				}
				table.Add(t.Name, t.Partitions, t.ReplicationFactor)
			}
			return cmdline.PrintResult(cmd, listed, table.Print)
		}),
	})
	list.Flags().BoolVarP(&quiet, "quiet", "q", false, "print only the names")
	list.Flags().BoolVar(&excludeInternal, "exclude-internal", false,
		"leave out the topics of the brokers themselves, such as __consumer_offsets")
	return list
}
