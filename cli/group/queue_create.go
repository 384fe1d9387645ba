package group

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/config"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
)

func queueCreateCommand(c *connect.Flags) *cobra.Command {
	var settingFlags groupSettingsFlags
	var topics []string
	var onlyNew bool
	create := cmdline.WithJSON(&cobra.Command{
		Use:   "create-queue GROUP --topic TOPIC",
		Short: "Create a queue with its topic, its retries and its dead letter topic",
		Long: `Creates a queue: a share group that reads a topic. It also creates a missing topic. The
queue begins with the oldest record, so records wait until a worker comes. It gets no records
of open or aborted transactions, unless you add --config share.isolation.level=read_uncommitted.

A new queue also has --prefetch auto and --lock 5m. If the brokers refuse these, the command
warns. The queue then gets no prefetch, or the longest lock that they allow. The queue keeps
the values that "gracchus group config" has set before. If the brokers' default lock is longer
than 5m, the queue uses that lock.

--priority makes the queue prefer some of its topics to others. Each broker applies the priority
only among the partitions that it leads. New topics therefore get the same brokers, number of
partitions and replication factor as the queue's other topics. --partitions and
--replication-factor override these two numbers.

` + queueSettingsHelp + `

You can repeat the command. It then changes only the settings that you name, and the queue
keeps its place.`,
		Example: `  gracchus group create-queue workers --topic jobs
  gracchus group create-queue mailers --topic mails --retry 10s,1m,1h --dead-letters
  gracchus group create-queue ledger --topic payments --order key
  gracchus group create-queue encoders --topic urgent --topic normal --priority urgent,normal --lock session`,
		Args:              cmdline.Exactly(1, "the name of the queue"),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			name := args[0]
			wish, err := settingFlags.wish(cmd, name)
			if err != nil {
				return err
			}
			wish.Topics = topics
			wish.OnlyNew = onlyNew
			if len(topics) == 0 {
				return exit.Usagef("name the topic of the queue with --topic")
			}
			err = wish.CheckCreation()
			if errors.Is(err, queues.ErrOffsetReset) { // the user has given share.auto.offset.reset
				return exit.Usagef("%w; use --only-new, or gracchus group reset-offsets afterwards", err)
			}
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
				if err := createQueue(ctx, cl, cmd, wish); err != nil {
					return err
				}
				if cmdline.WantsJSON(cmd) {
					const withDefaults = false
					return config.ShowGroupSettings(ctx, cl, cmd, name, withDefaults)
				}
				c.PrintNext(cmd.ErrOrStderr(),
					"echo hello | gracchus produce "+topics[0],
					"gracchus consume "+topics[0]+" --queue "+text.ShellWord(name),
					"gracchus group describe "+text.ShellWord(name))
				return nil
			})
		},
	})
	settingFlags.add(create, "config") // --config takes any setting that has no flag of its own
	create.Flags().StringArrayVar(&topics, "topic", nil, "a `topic` that the queue reads; may be repeated")
	create.Flags().BoolVar(&onlyNew, "only-new", false, "leave out the records that the topic has now")
	const anyNumber = 0
	cmdline.CompleteFlag(create, "topic", c.CompleteTopics(anyNumber))
	cmdline.CompleteFlag(create, "priority", c.CompleteTopics(anyNumber))
	return create
}

// createQueue creates the queue and its topics, or changes the settings of an existing queue. It prints what it does.
func createQueue(ctx context.Context, cl connect.Cluster, cmd *cobra.Command, wish queues.Wish) error {
	plan, err := queues.PlanCreation(ctx, cl.Client.Client, wish)
	if err != nil {
		return err
	}
	report := output.LinePrinter(cmd.OutOrStdout())
	if cmdline.WantsJSON(cmd) {
		report = output.LinePrinter(cmd.ErrOrStderr()) // standard output must have only the JSON
	}
	if err := plan.Execute(ctx, cl.Client.Client, report); err != nil {
		return err
	}
	output.WarnAll(cmd.ErrOrStderr(), plan.Warnings)
	if plan.Exists {
		report("queue " + wish.Name + " exists already, and has these settings now")
	} else {
		report("created queue " + wish.Name)
	}
	return nil
}
