package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

func skipDamageCommand(c *connect.Flags) *cobra.Command {
	var partition int32
	cmd := cmdline.WithJSON(cmdline.WithYes(&cobra.Command{
		Use:   "skip-damage TOPIC --partition NUMBER",
		Short: "Give up damaged records that no replica has intact",
		Long: `Shows the offsets of a partition that no replica has intact, and asks before it gives
them up. Without a terminal it needs --yes. Consumers then go on behind these offsets,
and the loss is reported. All replicas of the partition must be online.

The leader goes on if the command ends early. "cluster losses" then has the result.`,
		Example: `  gracchus cluster skip-damage orders --partition 3
  gracchus cluster skip-damage orders --partition 3 --yes --json`,
		Args:              cmdline.Exactly(1, "a topic"),
		ValidArgsFunction: c.CompleteTopics(1),
	}))
	cmd.Flags().Int32VarP(&partition, "partition", "p", 0, "the `NUMBER` of the partition")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := protocol.ValidateTopicName(args[0]); err != nil {
			return exit.With(exit.Usage, err)
		}
		switch {
		case !cmd.Flags().Changed("partition"):
			return exit.Usagef("%s needs --partition; gracchus cluster damage lists the damaged ones", cmd.CommandPath())
		case partition < 0:
			return exit.Usagef("--partition cannot be negative")
		}
		return skipDamage(cmd, c, protocol.TopicPartition{Topic: args[0], Partition: partition})
	}
	return cmd
}

// skipDamage connects twice, so that the time for the operator's answer does not count towards --timeout.
func skipDamage(cmd *cobra.Command, c *connect.Flags, tp protocol.TopicPartition) error {
	var skip *admin.DamageSkip
	err := c.Do(cmd, func(ctx context.Context, cl connect.Cluster) (err error) {
		skip, err = admin.PlanDamageSkip(ctx, cl.Client.Client, tp)
		if errors.Is(err, admin.ErrNothingToSkip) {
			return exit.With(exit.NotFound, err)
		}
		return err
	})
	if err != nil {
		return err
	}
	var offsets []string
	for _, d := range skip.Damage {
		offsets = append(offsets, d.Offsets())
	}
	const question = "Give up the records that no replica has intact in %v, within the offsets %s? Consumers will never get them."
	if err := cmdline.Agree(cmd, question, tp, strings.Join(offsets, ", ")); err != nil {
		return err
	}
	var losses []replicastatus.Loss
	var failure error // Do would replace the text of a time-out, which must say where the result is
	err = c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
		ctx, erase := output.ShowProgress(ctx, cmd.ErrOrStderr())
		defer erase()
		losses, failure = skip.Run(ctx, cl.Client.Client)
		return nil
	})
	if err != nil {
		return err
	}
	if failure == nil || len(losses) > 0 {
		if err := printSkipped(cmd, c, tp, losses); err != nil {
			return err
		}
	}
	return explainSkipFailure(failure, tp)
}

func explainSkipFailure(err error, tp protocol.TopicPartition) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		return exit.Errorf(exit.Denied,
			"nothing was skipped: that needs the right Delete on the topic, and for an internal topic also Alter on the cluster")
	case errors.Is(err, admin.ErrSkipUnknown):
		return exit.Errorf(exit.Failed, "%s; `gracchus cluster damage %s` shows what is left, and `gracchus cluster losses %s` what is lost",
			text.OneLine(err), tp.Topic, tp.Topic)
	}
	return exit.Errorf(exit.Failed, "%s; run the command again to see what is unrepairable now", text.OneLine(err))
}

// SkippedDamage is the result of "cluster skip-damage --json".
type SkippedDamage struct {
	Losses []listedLoss `json:"losses"`
}

func printSkipped(cmd *cobra.Command, c *connect.Flags, tp protocol.TopicPartition, losses []replicastatus.Loss) error {
	return cmdline.PrintResult(cmd, SkippedDamage{Losses: newListedLosses(diagnose.LossList{Losses: losses}).Losses}, func() error {
		if len(losses) == 0 {
			return output.Write(cmd.OutOrStdout(), fmt.Sprintf("%v has lost nothing: the damage has ended otherwise\n", tp))
		}
		for _, l := range losses {
			if err := output.Write(cmd.OutOrStdout(), fmt.Sprintf("%v has lost %s\n", tp, lostOffsets(l))); err != nil {
				return err
			}
		}
		c.PrintNext(cmd.ErrOrStderr(), lossesCommandLine(replicastatus.LossQuery{Topic: tp.Topic, Partition: &tp.Partition}))
		return nil
	})
}

func lostOffsets(l replicastatus.Loss) string {
	if l.To == l.From+1 {
		return fmt.Sprintf("the offset %d", l.From)
	}
	return "the offsets " + l.Offsets()
}
