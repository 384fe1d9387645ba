package cli

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin/facts"
)

// completionTimeout is how long a shell waits for names.
const completionTimeout = 2 * time.Second

// complete returns a completion of names that a cluster has. Each name is offered once, for up to most
// arguments; 0 means any number.
func (c *connection) complete(most int, names func(ctx context.Context, cl cluster) ([]string, error)) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
		if most > 0 && len(args) >= most {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		ctx, cancel := context.WithTimeout(context.Background(), completionTimeout)
		defer cancel()
		cfg, err := c.load()
		if err != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		cl, err := cfg.Connect(ctx)
		if err != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		defer cl.Close()
		all, err := names(ctx, newCluster(cl))
		if err != nil && len(all) == 0 {
			return nil, cobra.ShellCompDirectiveError
		}
		return slices.DeleteFunc(all, func(name string) bool {
			return !strings.HasPrefix(name, begun) || slices.Contains(args, name) || printable(name) != name
		}), cobra.ShellCompDirectiveNoFileComp
	}
}

func (c *connection) completeTopics(most int) cobra.CompletionFunc {
	return c.complete(most, func(ctx context.Context, cl cluster) ([]string, error) {
		topics, err := cl.admin.ListTopics(ctx)
		return topics.Names(), err
	})
}

func (c *connection) completeGroups(most int) cobra.CompletionFunc {
	return c.complete(most, func(ctx context.Context, cl cluster) ([]string, error) {
		groups, err := cl.admin.ListGroups(ctx)
		return groups.Groups(), err
	})
}

func (c *connection) completeQueues(most int) cobra.CompletionFunc {
	return c.complete(most, func(ctx context.Context, cl cluster) (names []string, err error) {
		groups, err := facts.ListGroups(ctx, cl.Client.Client)
		for _, g := range groups {
			if g.Type == facts.ShareGroup {
				names = append(names, g.Name)
			}
		}
		return names, err
	})
}

// values returns a completion with fixed values.
func values(all ...string) cobra.CompletionFunc {
	return func(_ *cobra.Command, _ []string, begun string) ([]string, cobra.ShellCompDirective) {
		return slices.DeleteFunc(slices.Clone(all), func(v string) bool { return !strings.HasPrefix(v, begun) }), cobra.ShellCompDirectiveNoFileComp
	}
}
