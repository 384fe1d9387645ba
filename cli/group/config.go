package group

import (
	"context"
	"io"
	"maps"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/config"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
)

// groupConfigCommand returns the command "group config".
func groupConfigCommand(c *connect.Flags) *cobra.Command {
	var f groupSettingsFlags
	var namesToDelete []string
	var showDefaults bool
	command := cmdline.WithJSON(&cobra.Command{
		Use:   "config GROUP",
		Short: "Show and change the settings of a group, such as retries and dead letters",
		Long: `Shows the settings of a group, after it has made the changes that the flags ask for. They
apply at once, but a retry that already waits keeps its time. The group need not exist yet;
then the command warns. Classic groups have no such settings. Those of a streams group begin
with "streams.".

` + queueSettingsHelp,
		Example: `  gracchus group config workers --all
  gracchus group config workers --retry 1s,10s,5m --max-deliveries 4 --dead-letters
  gracchus group config workers --order key --lock session --ttl 1d
  gracchus group config workers --delete-config gracchus.retry.backoff.ms
  gracchus group config billing --add-config consumer.session.timeout.ms=60000
  gracchus group config word-count --add-config streams.num.standby.replicas=1`,
		Args:              cmdline.Exactly(1, "the name of a group"),
		ValidArgsFunction: c.CompleteGroups(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			wish, err := f.wish(cmd, args[0])
			if err != nil {
				return err
			}
			wish.Remove = namesToDelete
			if err := cmdline.CheckChange(wish.Set, namesToDelete); err != nil {
				return err
			}
			return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
				if err := changeSettings(ctx, cl, cmd.ErrOrStderr(), wish); err != nil {
					return err
				}
				return config.ShowGroupSettings(ctx, cl, cmd, args[0], showDefaults)
			})
		},
	})
	f.add(command, "add-config")
	cmdline.CompleteFlag(command, "priority", c.CompleteTopics(0))
	command.Flags().StringSliceVar(&namesToDelete, "delete-config", nil, "delete the setting with this `name`; may be repeated")
	command.Flags().BoolVar(&showDefaults, "all", false, "show the defaults too")
	return command
}

// changeSettings makes the changes that the flags ask for, if any. It writes progress and warnings to notes.
func changeSettings(ctx context.Context, cl connect.Cluster, notes io.Writer, wish queues.Wish) error {
	if len(wish.Set)+len(wish.Remove) == 0 {
		return nil
	}
	plan, err := queues.PlanChange(ctx, cl.Client.Client, wish)
	if err != nil {
		return err
	}
	if err := plan.Execute(ctx, cl.Client.Client, output.LinePrinter(notes)); err != nil {
		return err
	}
	unsetWarnings := slices.Sorted(maps.Values(plan.UselessDeletions)) // about settings that were to be deleted, but had no value
	output.WarnAll(notes, slices.Concat(unsetWarnings, plan.Warnings))
	return nil
}

const queueSettingsHelp = `A queue delivers a record again if a worker releases it, or holds it for longer than --lock.
--retry makes it wait first. After --max-deliveries, or if a worker rejects it, or if it is
older than --ttl, the record is dropped. With --dead-letters a letter goes to the topic
dlq.GROUP. The command creates that topic, or enables dead letters on it if it exists.
--dead-letters=false turns them off.

Each wait of --retry needs one more delivery. If the default of --max-deliveries is too low
for all waits, the command raises it. If you have set that limit yourself, the command keeps
it, and warns if it is too low.

--lock with a duration, such as 30s, replaces an earlier --lock session. With --priority, the
command warns if the queue does not read one of the topics, or if the topics have different
leaders. If the brokers refuse a flag, the command changes nothing.`

type groupSettingsFlags struct {
	size            newtopic.Size // of the topics that the command creates, such as a dead letter topic
	retry           []string
	configs         []string // other settings, as name=value
	configFlag      string   // the name of the flag that fills configs
	jobs            jobFlags // --prefetch, --order, --lock, --ttl, --priority and --paused
	maxDeliveries   int
	deadLetters     bool
	deadLetterTopic string
}

// add adds the flags. configFlag is the name of the flag for any other setting.
func (f *groupSettingsFlags) add(cmd *cobra.Command, configFlag string) {
	f.configFlag = configFlag
	cmdline.AddSize(cmd, &f.size)
	flags := cmd.Flags()
	flags.StringSliceVar(&f.retry, "retry", nil,
		"the `waits` before a queue delivers a record again, such as 1s,10s,5m; the last one repeats, and none turns this off")
	flags.IntVar(&f.maxDeliveries, "max-deliveries", 0, "a queue gives a record up after this `number` of deliveries (default 5)")
	f.jobs.add(cmd)
	flags.BoolVar(&f.deadLetters, "dead-letters", false, "send the records that a queue gives up to the topic dlq.GROUP")
	flags.StringVar(&f.deadLetterTopic, "dead-letter-topic", "", "like --dead-letters, but with this `topic`, whose name begins with dlq.")
	flags.StringArrayVar(&f.configs, configFlag, nil, "another setting of the group, as `name=value`; may be repeated")
}

// wish returns the changes that the flags ask for.
func (f *groupSettingsFlags) wish(cmd *cobra.Command, group string) (queues.Wish, error) {
	changed := cmd.Flags().Changed
	wish := queues.Wish{Name: group, Size: f.size}
	if group == "" {
		return wish, exit.Usagef("the name of the group is empty")
	}
	if err := cmdline.CheckSize(cmd, f.size); err != nil {
		return wish, err
	}
	set, err := f.jobs.settings(cmd)
	if err != nil {
		return wish, err
	}
	wish.Set = set
	// --lock with a duration also asks for locks that expire, in case the queue has "--lock session" so far.
	wish.TimedLock = admin.HasProperty(set, groupconfig.LockDuration)
	if changed("retry") {
		retry, err := queues.ParseRetry(f.retry)
		if err != nil {
			return wish, exit.Usagef("--retry: %w; --retry also takes none", err)
		}
		wish.Set = append(wish.Set, retry)
	}
	if changed("max-deliveries") {
		wish.Set = append(wish.Set, admin.Property{Name: groupconfig.DeliveryLimit, Value: strconv.Itoa(f.maxDeliveries)})
	}
	if err := f.addDeadLetters(cmd, &wish); err != nil {
		return wish, err
	}
	others, err := cmdline.ParseProperties(f.configFlag, f.configs)
	if err != nil {
		return wish, err
	}
	others, err = admin.ParseValues(others)
	if err != nil {
		return wish, exit.With(exit.Usage, err)
	}
	for _, other := range others {
		if admin.HasProperty(wish.Set, other.Name) {
			return wish, exit.Usagef("--%s has %s, which another flag sets already", f.configFlag, other.Name)
		}
	}
	wish.Set = append(wish.Set, others...)
	return wish, nil
}

// addDeadLetters adds to the wish what --dead-letters and --dead-letter-topic ask for: the dead letter topic to prepare
// (LetterTopic), and the settings that make the queue use it.
func (f *groupSettingsFlags) addDeadLetters(cmd *cobra.Command, wish *queues.Wish) error {
	turnedOff := cmd.Flags().Changed("dead-letters") && !f.deadLetters
	topicIsGiven := cmd.Flags().Changed("dead-letter-topic")
	switch {
	case turnedOff && topicIsGiven:
		return exit.Usagef("--dead-letters=false and --dead-letter-topic cannot be combined")
	case turnedOff:
		wish.Set = append(wish.Set, admin.Property{Name: groupconfig.DeadLetterTopic, Value: ""})
		return nil
	case topicIsGiven:
		wish.LetterTopic = f.deadLetterTopic
	case f.deadLetters:
		wish.LetterTopic = queues.DefaultLetterTopic(wish.Name)
	default:
		return nil
	}
	letterSettings, err := queues.LetterSettings(wish.LetterTopic)
	if err != nil {
		return exit.Usagef("%w; name another with --dead-letter-topic", err)
	}
	wish.Set = append(wish.Set, letterSettings...)
	return nil
}
