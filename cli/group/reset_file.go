package group

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin/offsetreset"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// ReadOffsetFile reads the file of --from-file. The name "-" stands for the standard input.
func ReadOffsetFile(cmd *cobra.Command, name string) (*offsetreset.File, error) {
	in, name, err := cmdline.OpenInput(cmd, name)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	file, err := offsetreset.ReadFile(name, in)
	if err != nil {
		return nil, exit.With(exit.Usage, err)
	}
	return file, nil
}

func runResetFromFile(c *connect.Flags, cmd *cobra.Command, name, fileName string, execute bool) error {
	whole, err := ReadOffsetFile(cmd, fileName)
	if err != nil {
		return err
	}
	file, others, err := whole.For(name)
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	if len(others) > 0 {
		output.Warn(cmd.ErrOrStderr(), fmt.Sprintf("%s also has offsets of %s, which stay as they are", file.Name, text.List(others, 5)))
	}
	return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
		offsets, err := ResetFromFile(ctx, cl, cmd, name, file, execute)
		if err != nil {
			return err
		}
		if file.IsJSON && !slices.ContainsFunc(offsets, ResetOffset.changes) {
			output.Warn(cmd.ErrOrStderr(), "no offset changes: --from-file takes the offsets before that reset (offset), "+
				"and not those after it (newOffset)")
		}
		return printReset(cmd, offsets, execute)
	})
}

// ResetFromFile returns the new offsets of a group, and sets them if execute is true. file is a result of [offsetreset.File.For].
// Warnings go to the error output of cmd.
func ResetFromFile(
	ctx context.Context, cl connect.Cluster, cmd *cobra.Command, name string, file *offsetreset.File, execute bool,
) ([]ResetOffset, error) {
	const mayCreate = true
	g, err := checkResettable(ctx, cl, name, mayCreate)
	if err != nil {
		return nil, err
	}
	committed, err := offsetreset.Current(ctx, cl.Admin, g)
	if err != nil {
		return nil, err
	}
	plan, err := file.Plan(ctx, cl.Client.Client, g, committed)
	if err != nil {
		return nil, err
	}
	output.WarnAll(cmd.ErrOrStderr(), plan.Warnings)
	if err := carryOutReset(ctx, cl, cmd, g, plan.Set, plan.Unset, execute); err != nil {
		return nil, err
	}
	return resetResult(name, plan.Set, plan.Unset), nil
}
