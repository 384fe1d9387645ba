package group

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/admin/offsetreset"
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/config"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
)

func queueCreateCommand(c *connect.Flags) *cobra.Command {
	var f groupSettingsFlags
	var topics []string
	var latest bool
	create := cmdline.WithJSON(&cobra.Command{
		Use:   "create-queue GROUP --topic TOPIC",
		Short: "Create a queue with its topic, its retries and its dead letter topic",
		Long: `Creates a queue: a share group that reads a topic. It also creates a missing topic. The
queue begins with the oldest record, so records wait until a worker comes. It gets no records
of open or aborted transactions, unless you add --config share.isolation.level=read_uncommitted.

A new queue also has --prefetch auto and --lock 5m. If the brokers refuse these, the command
warns. The queue then gets no prefetch, or the longest lock that they allow. No default replaces
a value that "gracchus group config" has set before.

With a priority, new topics get the brokers and the size of the queue's other topics, because
each broker orders only its own jobs. --partitions and --replication-factor override the size.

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
			set, err := f.settings(cmd, name)
			if err != nil {
				return err
			}
			if err := checkQueueTopics(topics, f.deadLetterTopic); err != nil {
				return err
			}
			if admin.HasProperty(set, groupconfig.AutoOffsetReset) {
				return exit.Usagef("this command sets %s itself; use --only-new, or gracchus group reset-offsets afterwards", groupconfig.AutoOffsetReset)
			}
			// Partitions that are added later begin with their first record, also with --only-new.
			set = append(set, admin.Property{Name: groupconfig.AutoOffsetReset, Value: "earliest"})
			return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
				creator := newtopic.Creator{Cluster: cl.Client.Client, Out: cmd.OutOrStdout(), Size: f.size}
				if cmdline.WantsJSON(cmd) {
					creator.Out = cmd.ErrOrStderr()
				}
				if err := f.createQueue(ctx, creator, cmd.ErrOrStderr(), name, topics, set, latest); err != nil {
					return err
				}
				if cmdline.WantsJSON(cmd) {
					return config.ShowGroupSettings(ctx, cl, cmd, name, false)
				}
				c.PrintNext(cmd.ErrOrStderr(), "echo hello | gracchus produce "+topics[0], "gracchus consume "+topics[0]+" --queue "+text.ShellWord(name), "gracchus group describe "+text.ShellWord(name))
				return nil
			})
		},
	})
	f.add(create, "config")
	create.Flags().StringArrayVar(&topics, "topic", nil, "a `topic` that the queue reads; may be repeated")
	create.Flags().BoolVar(&latest, "only-new", false, "leave out the records that the topic has now")
	cmdline.CompleteFlag(create, "topic", c.CompleteTopics(0))
	cmdline.CompleteFlag(create, "priority", c.CompleteTopics(0))
	return create
}

func checkQueueTopics(topics []string, deadLetterTopic string) error {
	if len(topics) == 0 {
		return exit.Usagef("name the topic of the queue with --topic")
	}
	for _, topic := range topics {
		if err := protocol.ValidateTopicName(topic); err != nil {
			return exit.Usagef("--topic %q is not accepted: %w", topic, err)
		}
		if topic == deadLetterTopic {
			return exit.Usagef("topic %s cannot get its own dead letters; name another with --dead-letter-topic", topic)
		}
	}
	return nil
}

// createQueue creates what is missing. The start offsets come before the settings, so that a worker that joins
// meanwhile gets no older records than it should.
func (f *groupSettingsFlags) createQueue(ctx context.Context, c newtopic.Creator, notes io.Writer, name string, topics []string, set []admin.Property, latest bool) error {
	g, exists, err := queues.Find(ctx, c.Cluster, name)
	if err != nil {
		return err
	}
	missing, err := c.Missing(ctx, topics)
	if err != nil {
		return explainQueueTopic(err)
	}
	change, err := f.planChange(ctx, c.Cluster, name, set, nil)
	if err != nil {
		return err
	}
	if err := createQueueTopics(ctx, c, change, topics, missing); err != nil {
		return err
	}
	plan, err := queues.PlanStart(ctx, c.Cluster, name, exists, topics, offsetreset.Target{Earliest: !latest, Latest: latest})
	if err != nil {
		return err
	}
	if err := prepareQueue(ctx, c.Cluster, change, exists, topics); err != nil {
		return err
	}
	// Only a queue without workers takes offsets. Workers begin with the oldest record by the setting.
	if len(g.Members) == 0 || latest {
		if err := queues.SetStart(ctx, c.Cluster, name, plan); err != nil {
			return err
		}
	}
	if err := f.apply(ctx, c, notes, topics, change); err != nil {
		return err
	}
	warnOfLetterLoop(ctx, c.Cluster, notes, name, topics)
	if exists {
		fmt.Fprintf(c.Out, "queue %s exists already, and has these settings now\n", output.Printable(name))
	} else {
		fmt.Fprintf(c.Out, "created queue %s\n", output.Printable(name))
	}
	if change.value(groupconfig.Paused) == "true" {
		fmt.Fprintln(notes, output.Printable(pauseText(name)))
	}
	return nil
}

// prepareQueue gives a new queue its defaults. It stores them before the group is created, because a repeated command
// adds none to a queue that exists. The order and a pause come as early, so that they hold for the first record.
func prepareQueue(ctx context.Context, cl *kgo.Client, change *settingsChange, exists bool, topics []string) error {
	name := change.group.Group
	// This command always sets the offset reset. A queue that has lost it in a restore counts as new.
	if exists && (change.present[groupconfig.AutoOffsetReset].Dynamic() || !isLostQueue(ctx, cl, name, topics)) {
		if change.isOpen(groupconfig.IsolationLevel) {
			change.note("warning: queue %s also gets the records of aborted transactions. To leave them out, add --config %s=read_committed", name, groupconfig.IsolationLevel)
		}
		return nil
	}
	asked := len(change.set)
	if err := change.addJobDefaults(ctx); err != nil {
		return err
	}
	early := slices.Clone(change.set[asked:])
	for _, p := range change.set[:asked] {
		if p.Name == groupconfig.Order || p.Name == groupconfig.Paused {
			early = append(early, p)
		}
	}
	if len(early) == 0 {
		return nil
	}
	return change.group.AlterAndAwait(ctx, early, nil)
}

// explainQueueTopic says why a queue does not read a topic that is not an ordinary one.
func explainQueueTopic(err error) error {
	special, ok := errors.AsType[*newtopic.SpecialTopicError](err)
	switch {
	case !ok:
		return err
	case special.Internal:
		return fmt.Errorf("topic %s belongs to the brokers, and has no jobs; name another with --topic", special.Name)
	}
	return fmt.Errorf("topic %s is a relay topic, where records only wait until the brokers copy them to its targets. Let the queue read a target; gracchus relay describe %[1]s lists them", special.Name)
}
