package group

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/output"
)

func groupDeleteCommand(c *connect.Flags) *cobra.Command {
	return cmdline.WithYes(&cobra.Command{
		Use:   "delete GROUP...",
		Short: "Delete groups with their offsets",
		Long: `Deletes groups with their offsets. They must have no members. On a terminal it asks first.
A group's settings and its dead letter topic stay. So do the internal topics of a streams
group, which the command names.`,
		Example:           `  gracchus group delete billing`,
		Args:              cmdline.AtLeast(1, "the name of a group"),
		ValidArgsFunction: c.CompleteGroups(0),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cmdline.Confirm(cmd, "Delete %s with all offsets?", strings.Join(args, ", ")); err != nil {
				return err
			}
			return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
				warnings := deletionWarnings(ctx, cl, args) // first, because a deleted group cannot be described
				var errs []error
				for _, name := range args {
					if err := admin.DeleteGroup(ctx, cl.Admin, name); err != nil {
						errs = append(errs, err)
						continue
					}
					fmt.Fprintf(cmd.OutOrStdout(), "deleted group %s\n", output.Printable(name))
					if warnings[name] != "" {
						output.Warn(cmd.ErrOrStderr(), warnings[name])
					}
				}
				return errors.Join(errs...)
			})
		},
	})
}

// deletionWarnings returns, for each streams group, a warning about the internal topics that will outlive it. Other groups get no
// warning, and neither do those that the brokers do not describe in time.
func deletionWarnings(ctx context.Context, cl connect.Cluster, names []string) map[string]string {
	ctx, cancel := admin.WarningContext(ctx)
	defer cancel()
	warnings := map[string]string{}
	for name, g := range admin.DescribeGroups(ctx, cl.Client.Client, names...) {
		warnings[name] = g.InternalTopicsWarning()
	}
	return warnings
}
