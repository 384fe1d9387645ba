package connect

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/protocol"
)

const completionTimeout = 2 * time.Second

// Complete returns a shell completion for names that are read from the cluster. It does not offer a name that is an argument
// already. most is the maximum number of arguments; 0 means no limit.
func (c *Flags) Complete(most int, names func(ctx context.Context, cl Cluster) ([]string, error)) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if most > 0 && len(args) >= most {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		ctx, cancel := context.WithTimeout(context.Background(), completionTimeout)
		defer cancel()
		cfg, err := c.Load()
		if err != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		cl, err := cfg.Connect(ctx)
		if err != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		defer cl.Close()
		all, err := names(ctx, NewCluster(cl))
		if err != nil && len(all) == 0 { // an incomplete list is still offered
			return nil, cobra.ShellCompDirectiveError
		}
		unsuitable := func(name string) bool {
			needsEscaping := output.Printable(name) != name // such a name could control the terminal
			return !strings.HasPrefix(name, typed) || slices.Contains(args, name) || needsEscaping
		}
		return slices.DeleteFunc(all, unsuitable), cobra.ShellCompDirectiveNoFileComp
	}
}

// CompleteTopics completes the names of topics, except the brokers' internal topics.
func (c *Flags) CompleteTopics(most int) cobra.CompletionFunc {
	return c.Complete(most, func(ctx context.Context, cl Cluster) ([]string, error) {
		topics, err := cl.Admin.ListTopics(ctx)
		return slices.DeleteFunc(topics.Names(), protocol.IsOwnTopic), err
	})
}

// CompleteGroups completes the names of groups.
func (c *Flags) CompleteGroups(most int) cobra.CompletionFunc {
	return c.Complete(most, func(ctx context.Context, cl Cluster) ([]string, error) {
		groups, err := cl.Admin.ListGroups(ctx)
		return groups.Groups(), err
	})
}

// CompleteQueues completes the names of share groups.
func (c *Flags) CompleteQueues(most int) cobra.CompletionFunc {
	return c.Complete(most, func(ctx context.Context, cl Cluster) ([]string, error) {
		groups, err := admin.ListGroups(ctx, cl.Client.Client)
		_, queues := admin.SplitGroups(groups)
		return admin.Names(queues), err
	})
}
