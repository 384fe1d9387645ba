package topic

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/output"
)

func deleteCommand(c *connect.Flags) *cobra.Command {
	var ifExists bool
	remove := cmdline.WithYes(&cobra.Command{
		Use:   "delete TOPIC...",
		Short: "Delete topics with all their records",
		Long: "Deletes topics with all their records, also those in a remote store. " +
			"It warns if a queue, a relay topic or a streams group needs one. On a terminal it asks first.",
		Example: `  gracchus topic delete orders
  gracchus topic delete orders payments --yes --if-exists`,
		Args:              cmdline.AtLeast(1, "the name of a topic"),
		ValidArgsFunction: c.CompleteTopics(0),
		RunE: func(cmd *cobra.Command, args []string) error {
			what := "topic " + args[0]
			if len(args) > 1 {
				what = "the topics " + strings.Join(args, ", ")
			}
			// Check and warn first, then ask, then delete. Each c.Do has its own timeout, so the user can take any time to answer.
			err := c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
				return reviewDeletion(ctx, cl, cmd, args)
			})
			if err != nil {
				return err
			}
			if err := cmdline.Confirm(cmd, "Delete %s with all records?", what); err != nil {
				return err
			}
			return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
				deleted, err := admin.DeleteTopics(ctx, cl.Client.Client, args, nil)
				if err != nil {
					return err
				}
				return explain.Each(args, func(name string) error {
					err := deleted[name]
					if ifExists && errors.Is(err, kerr.UnknownTopicOrPartition) {
						return nil
					}
					if err != nil {
						return err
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

// reviewDeletion prints the warnings about a deletion, and returns an error if it must not happen.
func reviewDeletion(ctx context.Context, cl connect.Cluster, cmd *cobra.Command, topics []string) error {
	all, err := admin.NewTopicQuery(ctx, cl.Client.Client) // reads all topics, because others may depend on these
	if err != nil {
		return err
	}
	warnings, err := admin.CheckDeletion(ctx, all, topics)
	for _, warning := range warnings {
		output.Warn(cmd.ErrOrStderr(), warning)
	}
	return err
}
