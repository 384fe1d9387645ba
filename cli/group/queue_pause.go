package group

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

// PauseReport is the output of "group pause --json" and "group resume --json".
type PauseReport struct {
	Group   string `json:"group"`
	Paused  bool   `json:"paused"`
	Changed bool   `json:"changed"` // false if the queue was in this state already
}

func queuePauseCommand(c *connect.Flags) *cobra.Command {
	const paused = true
	return pauseCommand(c, paused, &cobra.Command{
		Use:   "pause GROUP",
		Short: "Stop the deliveries of a queue",
		Long: `Stops the deliveries of a queue until gracchus group resume. Workers stay connected, and can
still acknowledge the records that they hold. Producers go on, and so does the retention of
the topic.

The command sets gracchus.paused, and waits up to 5 seconds for the brokers. When it succeeds,
every broker has stopped. If one does not confirm the pause, the command fails, but the pause
is stored. It also fails for a group that is missing or is no queue. You can repeat it.`,
		Example: `  gracchus group pause workers`,
	})
}

func queueResumeCommand(c *connect.Flags) *cobra.Command {
	const paused = false
	return pauseCommand(c, paused, &cobra.Command{
		Use:   "resume GROUP",
		Short: "Restart the deliveries of a paused queue",
		Long: `Restarts the deliveries of a queue after gracchus group pause, or after --paused. The command
waits up to 5 seconds for the brokers. It fails for a group that is missing or is no queue.
You can repeat it.`,
		Example: `  gracchus group resume workers`,
	})
}

// pauseCommand adds the arguments and the action to the command "pause" or "resume". The action sets the group's setting
// gracchus.paused to the value of paused.
func pauseCommand(c *connect.Flags, paused bool, command *cobra.Command) *cobra.Command {
	command.Args = cmdline.Exactly(1, "the name of a queue")
	command.ValidArgsFunction = c.CompleteGroups(1)
	command.RunE = c.Action(func(ctx context.Context, cl connect.Cluster, cmd *cobra.Command, args []string) error {
		report, err := setPaused(ctx, cl, args[0], paused)
		if err != nil {
			return err
		}
		return cmdline.PrintResult(cmd, report, func() error {
			_, err := fmt.Fprintln(cmd.OutOrStdout(), output.Printable(report.text()))
			return err
		})
	})
	return cmdline.WithJSON(command)
}

// setPaused stores the setting, and waits up to a few seconds for the brokers to apply it. It does so even if the setting has this
// value already, so that a repeated command waits again. If a broker does not confirm the change in time,
// AlterAndAwait fails only for a pause, and not for a resume.
func setPaused(ctx context.Context, cl connect.Cluster, name string, paused bool) (PauseReport, error) {
	// State is called only for its error: it fails if the group is missing or is no queue.
	if _, err := queues.State(ctx, cl.Client.Client, name); err != nil {
		return PauseReport{}, err
	}
	group, err := admin.OpenGroupSettings(ctx, cl.Client.Client, name)
	if err != nil {
		return PauseReport{}, err
	}
	present, err := group.Describe(ctx)
	if err != nil {
		return PauseReport{}, err
	}
	report := PauseReport{Group: name, Paused: paused, Changed: queues.IsPaused(present) != paused}
	setting := admin.Property{Name: groupconfig.Paused, Value: strconv.FormatBool(paused)}
	err = group.AlterAndAwait(ctx, []admin.Property{setting}, nil)
	return report, err
}

func (r PauseReport) text() string {
	switch {
	case r.Paused && r.Changed:
		return fmt.Sprintf("paused queue %s; its workers can still acknowledge the records that they hold", r.Group)
	case r.Paused:
		return fmt.Sprintf("queue %s is paused already", r.Group)
	case r.Changed:
		return "resumed queue " + r.Group
	}
	return fmt.Sprintf("queue %s is not paused", r.Group)
}
