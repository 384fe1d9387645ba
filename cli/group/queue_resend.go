package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/deadletters"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/offsetreset"
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/admin/records"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/internal/text/timetext"
)

// maxLetterBytes limits the decompressed size of a batch of dead letters. It is generous, because a topic limits only the
// compressed size.
const maxLetterBytes = 1 << 30

type resendFlags struct {
	execute   bool
	decisions deadletters.Decisions
	fromTopic string
	max       int64
	filter    letterFilterFlags
}

// queueResendCommand returns the command "group resend-dead-letters". It configures and runs a deadletters.Resender. That produces the
// failed records again, and gives each letter an Outcome: sent, or the reason why not.
func queueResendCommand(c *connect.Flags) *cobra.Command {
	var f resendFlags
	resend := cmdline.WithJSON(&cobra.Command{
		Use:     "resend-dead-letters GROUP",
		Aliases: []string{"resend"},
		Short:   "Send the dead letters of a queue back to their topic",
		Long: `Sends the dead letters of a queue back to the partitions where their records were. They
are new records there, which every group of the topic gets. Without --execute this only
shows what it would do. The header gracchus.resent.from of each new record names its letter.

Each letter is sent once, also if you interrupt the command and run it again. The letters
stay in the dead letter topic. The group gracchus.resend.GROUP remembers how far it came.
To send letters again, reset that group. A second run at the same time ends the first.
Letters of other queues are left alone.

--key, --partition, --from-offset, --to-offset, --since and --until choose letters. A letter
must meet all of them. The others stay for a later run, which does not send the chosen ones
again. Partition, offset and time are those of the letter in the dead letter topic.

Times are ` + timetext.TimeHelp + `.

Some letters cannot be sent, or need your decision. The command names them, and
docs/reference/command-line.md explains each result.`,
		Example: `  gracchus group resend-dead-letters workers
  gracchus group resend-dead-letters workers --max-messages 1 --execute
  gracchus group resend-dead-letters workers --execute`,
		Args:              cmdline.Exactly(1, "the name of a queue"),
		ValidArgsFunction: c.CompleteQueues(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case cmd.Flags().Changed("max-messages") && f.max < 1:
				return exit.Usagef("--max-messages %d is not accepted; it takes a number from 1", f.max)
			case !isLetterChoice(f.decisions.Old):
				return exit.Usagef("--old-letters %q is not accepted; it takes send or skip", f.decisions.Old)
			case !isLetterChoice(f.decisions.Superseded):
				return exit.Usagef("--superseded-letters %q is not accepted; it takes send or skip", f.decisions.Superseded)
			}
			filter, err := f.filter.parse(cmd)
			if err != nil {
				return err
			}
			if err := filter.Check(f.decisions); err != nil {
				return exit.Usagef("%w", err)
			}
			r := &deadletters.Resender{Filter: filter, Group: args[0], Topic: f.fromTopic, Timeout: c.Timeout, Max: f.max}
			if err := c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error { return f.configure(ctx, cl, r) }); err != nil {
				return err
			}
			return exit.Classify(f.connectAndSend(cmd, c, r))
		},
	})
	f.filter.add(resend)
	flags := resend.Flags()
	flags.BoolVar(&f.execute, "execute", false, "send the letters")
	flags.Int64VarP(&f.max, "max-messages", "c", 0, "end after `N` letters")
	flags.StringVar(&f.fromTopic, "from", "", "take the letters from this `topic` (default: the queue's dead letter topic)")
	flags.BoolVar(&f.decisions.SkipOtherTopics, "skip-other-topics", false,
		"skip the letters of topics that the queue does not read, instead of stopping there")
	flags.StringVar(&f.decisions.Old, "old-letters", "", "the `choice` for letters so old that an earlier run may be forgotten: send or skip")
	flags.StringVar(&f.decisions.Superseded, "superseded-letters", "",
		"the `choice` for letters that would replace a newer value in a compacted topic: send or skip")
	cmdline.CompleteFlag(resend, "from", c.CompleteTopics(0))
	cmdline.CompleteFlag(resend, "old-letters", cmdline.Values("send", "skip"))
	cmdline.CompleteFlag(resend, "superseded-letters", cmdline.Values("send", "skip"))
	return resend
}

// isLetterChoice reports whether a value is valid for --old-letters and --superseded-letters. "" means that the flag is not given.
func isLetterChoice(value string) bool { return value == "" || value == "send" || value == "skip" }

// configure completes r with the topics and the settings of the queue.
func (f *resendFlags) configure(ctx context.Context, cl connect.Cluster, r *deadletters.Resender) error {
	g, err := queues.State(ctx, cl.Client.Client, r.Group)
	if err != nil {
		return err
	}
	offsets, err := offsetreset.Current(ctx, cl.Admin, g)
	if err != nil {
		return err
	}
	r.Targets = offsets.TopicsSet() // the queue reads the partitions for which it has offsets, and letters may go only there
	settings, err := admin.GroupResource(r.Group).Describe(ctx, cl.Broker(int(g.Coordinator)))
	if err != nil {
		return err
	}
	r.Topic = cmp.Or(r.Topic, settings[groupconfig.DeadLetterTopic].Text())
	r.UseSettings(settings.Text)
	if r.Topic == "" {
		return exit.Errorf(exit.NotFound, "queue %s has no dead letter topic; gracchus group config %s --dead-letters gives it one",
			r.Group, text.ShellWord(r.Group))
	}
	found, err := cl.Admin.ListTopics(ctx, r.Topic)
	err = errors.Join(err, found[r.Topic].Err)
	if err != nil {
		return explain.For(err, "", "topic %s", r.Topic)
	}
	if p := r.Filter.Partition; p != nil && int(*p) >= len(found[r.Topic].Partitions) {
		return exit.Errorf(exit.NotFound, "the dead letter topic %s has no partition %d", r.Topic, *p)
	}
	r.Decide(ctx, cl.Admin, g.Coordinator, f.decisions) // applies the flags that say which letters to send or skip
	return nil
}

// connectAndSend gives r its clients, and calls send. Without --execute r gets no producer, which makes the run a preview.
func (f *resendFlags) connectAndSend(cmd *cobra.Command, c *connect.Flags, r *deadletters.Resender) error {
	findLeadersSoon := kgo.MetadataMinAge(100 * time.Millisecond)
	cl, err := c.Connect(cmd, append(records.ReaderOptions(), findLeadersSoon)...)
	if err != nil {
		return err
	}
	defer cl.Close()
	if f.execute {
		producer, err := c.Connect(cmd, r.ProducerOptions()...)
		if err != nil {
			return err
		}
		defer producer.Close()
		r.Producer = producer.Client
	}
	r.Admin = kadm.NewClient(cl.Client)
	// A letter for a compacted topic could overwrite a newer value of its key. So the Resender also reads that topic, and needs both
	// kinds of reader to tell whether a newer value is committed, or still in an open transaction.
	const readUncommitted, readCommitted = false, true
	r.Read = letterReader(cl, readUncommitted)
	r.ReadStable = letterReader(cl, readCommitted)
	report := &ResendReport{
		Group:    r.Group,
		Topic:    r.Topic,
		Executed: f.execute,
		Counts:   map[deadletters.Outcome]int64{},
		Letters:  []deadletters.Letter{},
	}
	report.filtered = r.Filter.HasConditions()
	r.Report = report.add
	ctx, stop := cmdline.Interruptible(cmd)
	defer stop()
	// After an interruption, f.send gets a short time to return. When that time is up, the command fails without waiting for it.
	return cmdline.AbandonAfterSignal(ctx, "run the command again to go on", func() error { return f.send(ctx, cmd, cl, r, report) })
}

// letterReader returns a function that reads a range of offsets, with read_committed if committed is true.
func letterReader(cl *client.Client, committed bool) deadletters.ReadFunc {
	reader := records.Reader{Client: cl.Client, Committed: committed, MaxBatchBytes: maxLetterBytes}
	return func(ctx context.Context, topic string, partition int32, next, end int64, deliver func([]*kgo.Record) error) error {
		return reader.Read(ctx, []records.Span{{Topic: topic, Partition: partition, Next: next, End: end}}, deliver)
	}
}

func (f *resendFlags) send(
	ctx context.Context, cmd *cobra.Command, cl *client.Client, r *deadletters.Resender, report *ResendReport,
) error {
	runErr := r.Run(ctx)
	failure := explainResend(r, cl.Explain(runErr))
	complete := failure == nil
	for _, warning := range r.Warnings(report.Counts) {
		output.Warn(cmd.ErrOrStderr(), warning)
	}
	err := cmdline.PrintResult(cmd, report, func() error { return report.print(cmd.OutOrStdout(), cmd.ErrOrStderr(), complete) })
	// No flag can send letters with these outcomes. The run has skipped them, so end with an error that the user notices.
	unsendable := report.Counts[deadletters.NoContent] + report.Counts[deadletters.NotALetter] + report.Counts[deadletters.NoKey]
	if unsendable > 0 && f.execute {
		howMany := text.Count(unsendable, "record")
		err = errors.Join(err, fmt.Errorf("%s of topic %s cannot be sent; the next run goes on behind them", howMany, r.Topic))
	}
	return errors.Join(failure, err)
}
