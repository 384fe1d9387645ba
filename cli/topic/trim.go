package topic

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/internal/text/timetext"
)

func trimCommand(c *connect.Flags) *cobra.Command {
	var t admin.Trim
	var offset int64
	var datetime string
	var empty, execute bool
	trim := cmdline.WithJSON(&cobra.Command{
		Use:   "trim TOPIC (--to-offset N | --to-datetime TIME | --empty)",
		Short: "Delete the oldest records of a topic, or all of them",
		Long: `Deletes the records before an offset or a time, or all records. The topic stays, and new
records continue its offsets. Without --execute this only shows what would be deleted.

Times are ` + timetext.TimeHelp + `.`,
		Example: `  gracchus topic trim orders --partition 0 --to-offset 1500
  gracchus topic trim orders --to-datetime 7d --execute
  gracchus topic trim orders --empty --execute`,
		Args:              cmdline.Exactly(1, "the name of a topic"),
		ValidArgsFunction: c.CompleteTopics(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			t.Topic = args[0]
			// Exactly one of the three flags is given (see OneOf below). With --empty, t has neither an offset nor a time.
			switch {
			case t.Topic == "":
				return exit.Usagef("%s needs the name of a topic", cmd.CommandPath())
			case cmd.Flags().Changed("to-offset"):
				if offset < 0 {
					return exit.Usagef("--to-offset %d is no offset; --empty deletes all records", offset)
				}
				t.Offset = &offset
			case cmd.Flags().Changed("to-datetime"):
				now := time.Now()
				at, err := timetext.ParseTimeOrAgo(datetime, now)
				if err != nil {
					return exit.Usagef("--to-datetime: %w", err)
				}
				t.At = &at
				if timetext.IsFuture(at, now) {
					return exit.Usagef("%s; to delete all records, use --empty", cmdline.FutureText("to-datetime", at, now))
				}
			case !empty:
				return exit.Usagef("--empty=false says nothing about what to delete")
			}
			return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
				plan, err := t.Plan(ctx, cl.Client.Client)
				if err != nil {
					return err
				}
				for _, warning := range admin.TrimWarnings(ctx, cl.Client.Client, t.Topic, plan) {
					output.Warn(cmd.ErrOrStderr(), warning)
				}
				if execute {
					err = trimError(t.Execute(ctx, cl.Admin, plan), len(plan))
				} else if refusal := t.CheckRules(ctx); refusal != nil {
					return explain.For(refusal, refusal.Error(), "topic %s", t.Topic)
				}
				// Print the result even after a failure, because it shows which partitions were trimmed.
				printErr := cmdline.PrintResult(cmd, plan, func() error { return printTrim(cmd, plan, execute) })
				return errors.Join(err, printErr)
			})
		},
	})
	flags := trim.Flags()
	flags.Int64Var(&offset, "to-offset", 0, "delete the records before this `offset`")
	flags.StringVar(&datetime, "to-datetime", "", "delete the records before the first one since this `time`")
	flags.BoolVar(&empty, "empty", false, "delete all records")
	flags.Int32SliceVarP(&t.Partitions, "partition", "p", nil, "only these `partitions`, such as 0,2")
	flags.BoolVar(&execute, "execute", false, "delete the records")
	cmdline.OneOf(trim, "to-offset", "to-datetime", "empty")
	return trim
}

// trimError sums up the errors of the partitions that have failed.
func trimError(failed []error, partitions int) error {
	switch {
	case len(failed) == 0:
		return nil
	case errors.Is(failed[0], kerr.PolicyViolation): // a repetition would not help
		return failed[0]
	}
	return fmt.Errorf("%d of %s failed, and you can repeat the command: %w", len(failed), text.Count(partitions, "partition"), failed[0])
}

// printTrim prints what would be deleted. If executed is true, it prints only the partitions that were really trimmed.
func printTrim(cmd *cobra.Command, plan []admin.TrimmedPartition, executed bool) error {
	table := output.NewTable(cmd.OutOrStdout(), "TOPIC", "PARTITION", "START", "NEW START", "END", "RECORDS")
	records := 0
	for _, p := range plan {
		if p.Trimmed || !executed {
			table.Add(p.Topic, p.Partition, p.StartOffset, p.NewStartOffset, p.EndOffset, p.Records)
			records += int(p.Records)
		}
	}
	if err := table.Print(); err != nil {
		return err
	}
	if !executed {
		fmt.Fprintf(cmd.ErrOrStderr(), "Nothing has changed. Add --execute to delete %s.\n", text.Count(records, "record"))
	} else if len(table.Rows) > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "Deleted %s.\n", text.Count(records, "record"))
	}
	return nil
}
