package backup

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/broker/backup"
	"github.com/gracchus-mq/gracchus/broker/offline"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/internal/sys/progress"
	"github.com/gracchus-mq/gracchus/internal/text"
)

type restoreOptions struct {
	fromLogs, pending      bool
	dirs, confirm, discard []string
	bucket                 bucketOptions
}

// actions counts the given flags that select an action other than restoring from a file: --from-logs, --from-bucket,
// --pending, --confirm and --discard. The help text in RestoreCommand explains them. At most one is allowed.
func (o *restoreOptions) actions(cmd *cobra.Command) (n int) {
	for _, given := range []bool{o.fromLogs, o.bucket.chosen, o.pending, cmd.Flags().Changed("confirm"), cmd.Flags().Changed("discard")} {
		if given {
			n++
		}
	}
	return n
}

func (o *restoreOptions) check(cmd *cobra.Command, args []string) error {
	actions := o.actions(cmd)
	// Without an action, there are up to two arguments: the backup's file and server.properties. With one action, there is only
	// server.properties. Several actions are refused below, before maxArgs is used.
	maxArgs := 2 - actions
	isConfirmOrDiscard := actions == 1 && !o.fromLogs && !o.bucket.chosen && !o.pending
	switch {
	case actions > 1:
		return exit.Usagef("give only one of --from-logs, --from-bucket, --pending, --confirm and --discard")
	case len(args) > maxArgs:
		return exit.Usagef("gracchus restore does not take the argument %q", args[maxArgs])
	case actions == 0 && len(args) == 0:
		return exit.Usagef("name the file of the backup, or say --from-logs or --from-bucket if there is none")
	case !o.fromLogs && len(o.dirs) > 0:
		return exit.Usagef("--log-dirs is only for --from-logs")
	case isConfirmOrDiscard && len(o.confirm)+len(o.discard) == 0:
		return exit.Usagef("name the topics; gracchus restore --pending lists them")
	}
	return o.bucket.check(cmd)
}

// RestoreCommand returns the command "restore".
func RestoreCommand() *cobra.Command {
	var flags cmdline.Settings
	var o restoreOptions
	cmd := &cobra.Command{
		Use: "restore FILE|--from-logs|--from-bucket|--pending|--confirm TOPICS|--discard TOPICS [server.properties] " +
			"[--yes] [--log-dirs DIR]... [--override name=value]...",
		DisableFlagsInUseLine: true,
		Short:                 "Restore a cluster from a backup, from log directories, or from the bucket of its tiered topics",
		Long: `Restores the state of a cluster in ZooKeeper from a file of "gracchus backup",
or rebuilds it from the log directories of its brokers. Stop all brokers first,
and give the server.properties of one of them.

From a backup, everything in ZooKeeper is replaced. If the cluster is there
already, the command asks first. It does not replace another cluster.

With --from-logs, the command shows the topics, partitions and replicas that are
in the log directories but not in ZooKeeper, and adds them after you agree. Run
it after a restore, or if there is no backup: on the machine of each broker in
turn, or with the log directories of the other brokers. It cannot know
configurations, ACLs, users and quotas. So new topics keep all records until you
configure them.

Then start all brokers. A partition gets its leader when all of its replicas are
there: the one with the most records leads.

The logs are newer than the backup, so brokers delete no records until you decide
for each topic by name. Until then doctor and status fail. While brokers run:

  --pending   lists the topics that wait, and why
  --confirm   lets the settings of these topics delete records again, lets their
              relays and queues go on, and lets their partitions begin empty if no
              replica has a log
  --discard   deletes the stray logs of these topics: those that ZooKeeper does
              not account for, and that --from-logs would bring back

With --from-bucket, the command brings back tiered topics after all disks were
lost, also from a bucket that Kafka wrote. Run it once, on the machine of one
broker. If you have a backup, restore that first, and start no broker in between.
It shows the partitions and their offsets, and writes them after you agree. It
only reads the bucket, and refuses while the old cluster still writes there.

An interrupted restore can be repeated. No broker starts before it is complete.`,
		Example: `  gracchus restore cluster.backup server.properties
  gracchus restore --from-logs server.properties
  gracchus restore --from-logs server.properties --log-dirs /mnt/broker2/kafka-logs --log-dirs /mnt/broker3/kafka-logs
  gracchus restore --from-bucket server.properties
  gracchus restore --from-bucket server.properties --topics orders --partitions orders=12
  gracchus restore --pending server.properties
  gracchus restore --confirm orders,payments server.properties`,
		Args: o.check,
		RunE: func(cmd *cobra.Command, args []string) error {
			actions := o.actions(cmd)
			propertiesAt := 1 // server.properties follows the backup's file
			if actions > 0 {
				propertiesAt = 0 // there is no backup's file
			}
			settings, _, err := flags.Load(cmdline.FileArgument(args, propertiesAt))
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			if o.bucket.chosen { // without a time limit, because a bucket can be large
				return restoreFromBucket(cmd, settings, o.bucket.Options)
			}
			ctx, cancel := progress.WithTimeout(cmd.Context(), cmdline.ZooKeeperLimit)
			defer cancel()
			switch {
			case actions == 0:
				return restoreBackup(ctx, cmd, settings, args[0])
			case o.fromLogs:
				return rebuild(ctx, cmd, settings, o.dirs)
			}
			return reviewRestore(ctx, cmd, settings, o)
		},
	}
	flags.Add(cmd)
	o.bucket.add(cmd)
	cmd.Flags().BoolVar(&o.fromLogs, "from-logs", false,
		"add topics, partitions and replicas that are in log directories, but not in ZooKeeper")
	cmd.Flags().StringSliceVar(&o.dirs, "log-dirs", nil,
		"with --from-logs: a log `directory` of another broker, besides those in log.dirs; may be repeated")
	cmd.Flags().BoolVar(&o.pending, "pending", false, "list the topics that wait for a decision")
	cmd.Flags().StringSliceVar(&o.confirm, "confirm", nil,
		"accept the restored settings and empty partitions of these `topics`, separated by commas")
	cmd.Flags().StringSliceVar(&o.discard, "discard", nil, "delete the stray logs of these `topics`, separated by commas")
	return cmdline.WithYes(cmd)
}

// restoreBackup restores the backup in the named file, or on standard input for "-". It asks before it replaces a cluster.
func restoreBackup(ctx context.Context, cmd *cobra.Command, settings *config.Settings, name string) error {
	in := cmd.InOrStdin()
	if name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return fmt.Errorf("read the backup: %w", err)
		}
		defer file.Close()
		in = file
	}
	ctx, erase := output.ShowProgress(ctx, cmd.ErrOrStderr())
	replace := func(q offline.RestoreQuestion) error {
		erase()
		resume := progress.Pause(ctx) // the user can take any time
		defer resume()
		there := "the rest of a cluster" // the remains of one: ZooKeeper has data, but no cluster id
		if q.Existing != "" {
			there = fmt.Sprintf("cluster %s with %s", q.Existing, text.Count(q.Topics, "topic"))
		}
		return cmdline.Agree(cmd, "There is already %s in %s. Replace it with the backup of cluster %s from %s?",
			there, q.Backup.Place, q.Backup.Cluster, q.Backup.Created.Format(time.RFC1123))
	}
	info, err := offline.Restore(ctx, settings, in, replace, cmdline.ErrorLog())
	erase()
	if err != nil {
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "restored %s of cluster %s in %s, as of %s\n",
		text.Count(info.Topics, "topic"), output.Printable(info.Cluster), info.Place, info.Created.Format(time.RFC1123))
	fmt.Fprint(cmd.ErrOrStderr(), afterRestore)
	return nil
}

const afterRestore = `Next:
1. Run gracchus restore --from-logs on the machine of each broker. It adds the
   topics, partitions and replicas that are newer than the backup.
   If the disks of tiered topics are lost, run gracchus restore --from-bucket once
   instead. It also adds the tiered topics and partitions that the backup lacks.
2. Start all brokers. A partition gets its leader when all of its replicas are there.
   A tiered partition without a log continues after its records in the bucket.
3. Run gracchus restore --pending. Settings may have changed after the backup, so
   retention, compaction, relay topics and queues wait until you confirm each topic.
`

// rebuild carries out --from-logs. It shows the plan, and asks before it writes to ZooKeeper.
func rebuild(ctx context.Context, cmd *cobra.Command, settings *config.Settings, dirs []string) error {
	var done *backup.Plan // the plan that was shown; it is carried out unless there is an error
	ctx, erase := output.ShowProgress(ctx, cmd.ErrOrStderr())
	confirm := func(place string, plan *backup.Plan) error {
		erase()
		resume := progress.Pause(ctx) // the user can take any time, also to read the plan in a pager
		defer resume()
		done = plan
		if err := showPlan(cmd, plan); err != nil {
			return err
		}
		if len(plan.Topics) == 0 {
			return nil // there is nothing to agree to
		}
		return cmdline.Agree(cmd, "Write %s to %s?", text.Count(len(plan.Topics), "topic"), place)
	}
	err := offline.RebuildFromLogs(ctx, settings, dirs, confirm, cmdline.ErrorLog())
	erase()
	if err != nil {
		return err
	}
	if len(done.Topics) == 0 {
		return nil // showPlan has said that there is nothing to rebuild
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "Rebuilt %s of cluster %s.\n%s",
		text.Count(done.Partitions(), "partition"), output.Printable(done.Cluster), afterRebuild)
	return nil
}

const afterRebuild = `Run this command on the machines of all other brokers, too, unless you gave it
their log directories. Then start all brokers. Set the configurations of topics,
for example: gracchus config alter topic NAME --delete-config retention.ms,retention.bytes,cleanup.policy
gracchus restore --pending lists the relay topics and queues that wait for their settings.
`

const unknownAfterRebuild = `
The log directories do not say:
- the configurations of topics: new ones keep all records (retention.ms=-1)
- the settings of relay topics and queues: these wait until you set them again
- ACLs, users and their passwords, quotas, delegation tokens, and configurations
  of brokers that were changed while they ran
- which replicas are on brokers whose log directories are not here

`

func showPlan(cmd *cobra.Command, plan *backup.Plan) error {
	t := output.NewTable(cmd.OutOrStdout(), "TOPIC", "ID", "PARTITIONS", "BROKERS", "STATE")
	for _, topic := range plan.Topics {
		brokers := map[int32]bool{}
		for _, ids := range topic.ChangedPartitions {
			for _, id := range ids {
				brokers[id] = true
			}
		}
		state := "new"
		switch {
		case topic.Replaces:
			state = "replaces the topic with another id"
		case !topic.IsNew:
			state = "gets replicas"
		}
		if topic.From != "" {
			state += ", from the stray logs of " + topic.From
		}
		if len(topic.Missing) > 0 {
			state += ", lacks " + text.Join(topic.Missing, ",")
		}
		t.Add(topic.Name, topic.ID.String(), len(topic.ChangedPartitions), text.Join(slices.Sorted(maps.Keys(brokers)), ","), state)
	}
	if err := t.Print(); err != nil {
		return err
	}
	out := cmd.ErrOrStderr()
	for _, p := range plan.Problems {
		output.Warn(out, p)
	}
	if plan.UnchangedTopics > 0 {
		fmt.Fprintf(out, "ZooKeeper has %s already, which stay as they are.\n", text.Count(plan.UnchangedTopics, "topic"))
	}
	if len(plan.Topics) == 0 {
		fmt.Fprintln(out, "There is nothing to rebuild.")
		return nil
	}
	fmt.Fprint(out, unknownAfterRebuild)
	return nil
}
