package group

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/admin/queues"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/config"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol"
)

func groupConfigCommand(c *connect.Flags) *cobra.Command {
	var f groupSettingsFlags
	var remove []string
	var all bool
	config := cmdline.WithJSON(&cobra.Command{
		Use:   "config GROUP",
		Short: "Show and change the settings of a group, such as retries and dead letters",
		Long: `Shows the settings of a group, after it has made the changes that the flags ask for. They
apply at once, but a retry that already waits keeps its time. The group need not exist yet;
then the command warns. Classic groups have no such settings.

` + queueSettingsHelp,
		Example: `  gracchus group config workers --all
  gracchus group config workers --retry 1s,10s,5m --max-deliveries 4 --dead-letters
  gracchus group config workers --order key --lock session --ttl 1d
  gracchus group config workers --delete-config gracchus.retry.backoff.ms
  gracchus group config billing --add-config consumer.session.timeout.ms=60000`,
		Args:              cmdline.Exactly(1, "the name of a group"),
		ValidArgsFunction: c.CompleteGroups(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			set, err := f.settings(cmd, args[0])
			if err != nil {
				return err
			}
			if err := cmdline.CheckChange(set, remove); err != nil {
				return err
			}
			return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
				if len(set)+len(remove) > 0 {
					change, err := f.planChange(ctx, cl.Client.Client, args[0], set, remove)
					if err != nil {
						return err
					}
					if err := f.apply(ctx, newtopic.Creator{Cluster: cl.Client.Client, Out: cmd.ErrOrStderr(), Size: f.size}, cmd.ErrOrStderr(), nil, change); err != nil {
						return err
					}
				}
				if len(set) > 0 {
					warnOfUnknownGroup(ctx, cl, cmd.ErrOrStderr(), args[0])
				}
				if admin.HasProperty(set, groupconfig.DeadLetterTopic) {
					warnOfLetterLoop(ctx, cl.Client.Client, cmd.ErrOrStderr(), args[0], nil)
				}
				return config.ShowGroupSettings(ctx, cl, cmd, args[0], all)
			})
		},
	})
	f.add(config, "add-config")
	cmdline.CompleteFlag(config, "priority", c.CompleteTopics(0))
	config.Flags().StringSliceVar(&remove, "delete-config", nil, "delete the setting with this `name`; may be repeated")
	config.Flags().BoolVar(&all, "all", false, "show the defaults too")
	return config
}

// warnOfUnknownGroup warns if settings were stored for a group that does not exist, because its name may be a mistake.
func warnOfUnknownGroup(ctx context.Context, cl connect.Cluster, notes io.Writer, name string) {
	ctx, cancel := admin.WarningContext(ctx)
	defer cancel()
	if _, err := admin.GroupState(ctx, cl.Client.Client, name); errors.Is(err, kerr.GroupIDNotFound) {
		fmt.Fprintf(notes, "warning: there is no group %s. The settings apply when it is created. If the name is a mistake, remove them with --delete-config; gracchus group list shows the groups.\n", output.Printable(name))
	}
}

const queueSettingsHelp = `A queue delivers a record again if a worker releases it, or holds it for longer than --lock.
--retry makes it wait first. After --max-deliveries, or if a worker rejects it, or if it is
older than --ttl, the record is dropped. With --dead-letters a copy goes to the topic
dlq.GROUP. The command creates that topic, or lets an existing one take letters.
--dead-letters=false turns them off.

Each wait of --retry needs a further delivery, so the command raises a default limit that is too
low. It keeps a limit that is set already, and warns if the last waits are unused.
A span for --lock ends --lock session. --priority warns of a topic that the queue does not read,
and of topics with different leaders. If the brokers refuse a flag, the command changes nothing.`

// groupSettingsFlags are the flags that change the settings of a group.
type groupSettingsFlags struct {
	size            newtopic.Size
	retry, configs  []string
	configFlag      string
	jobs            jobFlags
	maxDeliveries   int
	deadLetters     bool
	deadLetterTopic string
}

// add adds the flags. configFlag is the name of the flag for any other setting.
func (f *groupSettingsFlags) add(cmd *cobra.Command, configFlag string) {
	f.configFlag = configFlag
	cmdline.AddSize(cmd, &f.size)
	flags := cmd.Flags()
	flags.StringSliceVar(&f.retry, "retry", nil, "the `waits` before a queue delivers a record again, such as 1s,10s,5m; the last one repeats, and none turns this off")
	flags.IntVar(&f.maxDeliveries, "max-deliveries", 0, "a queue gives a record up after this `number` of deliveries (default 5)")
	f.jobs.add(cmd)
	flags.BoolVar(&f.deadLetters, "dead-letters", false, "copy the records that a queue gives up to the topic dlq.GROUP")
	flags.StringVar(&f.deadLetterTopic, "dead-letter-topic", "", "like --dead-letters, but with this `topic`, whose name begins with dlq.")
	flags.StringArrayVar(&f.configs, configFlag, nil, "another setting of the group, as `name=value`; may be repeated")
}

// settings returns the settings that the flags give.
func (f *groupSettingsFlags) settings(cmd *cobra.Command, group string) (set []admin.Property, err error) {
	changed := cmd.Flags().Changed
	if group == "" {
		return nil, exit.Usagef("the name of the group is empty")
	}
	if err := cmdline.CheckSize(cmd, f.size); err != nil {
		return nil, err
	}
	if set, err = f.jobs.settings(cmd); err != nil {
		return nil, err
	}
	if changed("retry") {
		spans, err := cmdline.SpansFlag("retry", unlessNone(f.retry))
		if err != nil {
			return nil, exit.Usagef("%w; --retry also takes none", err)
		}
		set = append(set, admin.Property{Name: groupconfig.RetryBackoff, Value: spans})
	}
	if changed("max-deliveries") {
		set = append(set, admin.Property{Name: groupconfig.DeliveryLimit, Value: strconv.Itoa(f.maxDeliveries)})
	}
	if changed("dead-letters") && !f.deadLetters {
		if changed("dead-letter-topic") {
			return nil, exit.Usagef("--dead-letters=false and --dead-letter-topic cannot be combined")
		}
		set = append(set, admin.Property{Name: groupconfig.DeadLetterTopic, Value: ""})
	} else if f.deadLetters || changed("dead-letter-topic") {
		if !changed("dead-letter-topic") {
			f.deadLetterTopic = groupconfig.DefaultDeadLetterPrefix + group
		}
		if err := protocol.ValidateTopicName(f.deadLetterTopic); err != nil {
			return nil, exit.Usagef("%q cannot be the dead letter topic: %w; name another with --dead-letter-topic", f.deadLetterTopic, err)
		}
		set = append(set, admin.Property{Name: groupconfig.DeadLetterTopic, Value: f.deadLetterTopic}, admin.Property{Name: groupconfig.CopyRecord, Value: "true"})
	}
	others, err := cmdline.ParseProperties(f.configFlag, f.configs)
	for _, other := range others {
		if admin.HasProperty(set, other.Name) {
			return nil, exit.Usagef("--%s has %s, which another flag sets already", f.configFlag, other.Name)
		}
	}
	return append(set, others...), err
}

// apply changes the settings of a group, and prepares its dead letter topic. The group reads these topics too, or
// is about to.
func (f *groupSettingsFlags) apply(ctx context.Context, c newtopic.Creator, notes io.Writer, topics []string, change *settingsChange) error {
	group, newPriority := change.group.Group, admin.HasProperty(change.set, groupconfig.TopicPriority)
	hasPriority := newPriority || len(topics) > 0 && len(change.list(groupconfig.TopicPriority)) > 0
	if f.deadLetterTopic != "" || hasPriority {
		topics = lists.Distinct(append(queues.Topics(ctx, c.Cluster, group), topics...))
	}
	if newPriority && len(topics) > 0 {
		change.checkPriority(topics)
	}
	if hasPriority && len(topics) > 0 {
		change.checkLeaders(ctx, c.Cluster, topics)
	}
	if f.deadLetterTopic != "" {
		if err := prepareDeadLetterTopic(ctx, c, f.deadLetterTopic, topics); err != nil {
			return err
		}
		warnOfWeakLetterTopic(ctx, c.Cluster, notes, group, f.deadLetterTopic, topics)
	}
	return change.commit(ctx, notes)
}

// prepareDeadLetterTopic creates a topic that takes dead letters, or lets an existing one take them.
func prepareDeadLetterTopic(ctx context.Context, c newtopic.Creator, name string, sources []string) error {
	missing, err := c.Missing(ctx, []string{name})
	if err != nil {
		return err
	}
	if len(missing) > 0 {
		err := createLetterTopic(ctx, c, name, sources)
		if err == nil {
			newtopic.Await(ctx, c.Cluster, missing)
		}
		if !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
	}
	present, err := admin.TopicResource(name).Describe(ctx, c.Cluster)
	if err != nil || present[groupconfig.TopicEnable].Text() == "true" {
		return err
	}
	if err := admin.TopicResource(name).Alter(ctx, c.Cluster, []admin.Property{{Name: groupconfig.TopicEnable, Value: "true"}}, nil); err != nil {
		return err
	}
	fmt.Fprintf(c.Out, "topic %s takes dead letters now\n", name)
	return nil
}
