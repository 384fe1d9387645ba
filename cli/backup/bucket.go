package backup

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/broker/bucketrestore"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

type bucketOptions struct {
	bucketrestore.Options
	chosen bool     // --from-bucket is given
	counts []string // the values of --partitions, each TOPIC=N
}

func (o *bucketOptions) add(cmd *cobra.Command) {
	flags := cmdline.WithJSON(cmd).Flags()
	flags.Lookup("json").Usage = "with --from-bucket: print the plan as JSON"
	flags.BoolVar(&o.chosen, "from-bucket", false, "bring back tiered topics from their bucket, after the disks were lost")
	flags.StringSliceVar(&o.Topics, "topics", nil, "with --from-bucket: only these `topics`, by name or id, separated by commas")
	flags.StringSliceVar(&o.counts, "partitions", nil, "with --from-bucket: how many partitions a topic had, as `TOPIC=N`; may be repeated")
	flags.BoolVar(&o.Partial, "partial", false, "with --from-bucket: go on although some records in the bucket cannot come back")
	flags.BoolVar(&o.OldClusterStopped, "old-cluster-stopped", false,
		"with --from-bucket: go on although Kafka has uploaded a segment in the last hour")
}

// check checks the flags, and reads the partition counts.
func (o *bucketOptions) check(cmd *cobra.Command) error {
	for _, name := range []string{"topics", "partitions", "partial", "old-cluster-stopped", "json"} {
		if cmd.Flags().Changed(name) && !o.chosen {
			return exit.Usagef("--%s is only for --from-bucket", name)
		}
	}
	if cmd.Flags().Changed("topics") && len(o.Topics) == 0 {
		return exit.Usagef("--topics names no topic; leave it out to restore all")
	}
	o.Partitions = map[string]int32{}
	for _, given := range o.counts {
		name, number, _ := strings.Cut(given, "=")
		count, err := strconv.ParseInt(number, 10, 32)
		if err != nil || count < 1 || count > bucketrestore.MaxPartitions {
			return exit.Usagef("--partitions needs a topic and a count from 1 to %d, such as orders=12, and not %q",
				bucketrestore.MaxPartitions, given)
		}
		if o.Partitions[name] != 0 {
			return exit.Usagef("--partitions names topic %q twice", name)
		}
		o.Partitions[name] = int32(count)
	}
	return nil
}

// restoreFromBucket brings back tiered topics from the bucket that has their remote segments. bucketrestore.Run does the work, and
// calls the three functions that are set here.
func restoreFromBucket(cmd *cobra.Command, settings *config.Settings, o bucketrestore.Options) error {
	out := cmd.ErrOrStderr()
	ctx, erase := output.ShowProgress(cmd.Context(), out)
	o.Progress = func(sentence string) {
		erase()
		fmt.Fprintln(out, output.Printable(sentence))
	}
	o.Show = func(plan *bucketrestore.Plan) error {
		erase()
		defer warnOfPlan(out, plan)
		return cmdline.PrintResult(cmd, plan, func() error { return printPartitions(cmd.OutOrStdout(), plan) })
	}
	o.Confirm = func(plan *bucketrestore.Plan) error {
		fmt.Fprint(out, notInBucket)
		return cmdline.Agree(cmd, "Write %s to %s and to this broker's log directories?", text.Count(len(plan.Topics), "topic"), plan.ZooKeeper)
	}
	plan, err := bucketrestore.Run(ctx, settings, o, cmdline.ErrorLog())
	erase()
	switch {
	case err != nil:
		return err
	case len(plan.Topics) == 0:
		fmt.Fprintln(out, "The cluster has these topics, so this command has nothing to restore. Start the brokers: "+
			"they rebuild lost logs from the bucket.")
		return nil
	}
	var names []string
	for _, t := range plan.Topics {
		names = append(names, t.Name)
	}
	fmt.Fprintf(out, afterBucket, text.Count(len(names), "topic"), strings.Join(names, " "), remoteconfig.MetadataTopicName)
	return nil
}

// notInBucket is shown before the user confirms the restore.
const notInBucket = `
The bucket does not have:
- records that were not uploaded yet: new records take their offsets
- the offsets of groups, and topics that are not tiered
- the settings of topics, ACLs, users and quotas: only a backup has these
The old cluster must never run again with this bucket.

`

// afterBucket is shown after a restore. Its arguments are the number of topics, their names, and the internal topic that lists
// the remote segments, which needs more replicas too.
const afterBucket = `Restored %s. Next:
1. Start all brokers.
2. Each partition has one replica. With several brokers, add the others:
   gracchus topic alter %s %s --replication-factor 3 --execute
   gracchus cluster balance --execute
3. The topics keep all records until you set retention.ms with gracchus config alter.
   For topics from a backup, run gracchus restore --pending instead.
`

func printPartitions(out io.Writer, plan *bucketrestore.Plan) error {
	table := output.NewTable(out, "TOPIC", "ID", "PARTITION", "START", "END", "SEGMENTS", "BYTES", "NEWEST RECORD")
	for _, t := range plan.Topics {
		for _, p := range t.Partitions {
			newest := ""
			if p.NewestTimestamp != nil {
				newest = time.UnixMilli(*p.NewestTimestamp).UTC().Format(time.RFC3339)
			}
			table.Add(t.Name, t.ID, p.Partition, p.StartOffset, p.EndOffset, p.Segments, p.Bytes, newest)
		}
	}
	return table.Print()
}

// warnOfPlan warns of what the restore skips, of transactions that it aborts because the bucket lacks their end, and of
// partition counts that it had to guess.
func warnOfPlan(out io.Writer, plan *bucketrestore.Plan) {
	for _, s := range plan.Skipped {
		output.Warn(out, s.Detail)
	}
	var guessed []string
	for _, t := range plan.Topics {
		if t.CountGuessed {
			guessed = append(guessed, fmt.Sprintf("%s=%d", t.Name, len(t.Partitions)))
		}
		for _, p := range t.Partitions {
			if len(p.AbortedFrom) > 0 {
				output.Warn(out, fmt.Sprintf("%s-%d: %s aborted, from offset %d: the bucket does not have the outcome.",
					t.Name, p.Partition, text.CountAs(len(p.AbortedFrom), "transaction is", "transactions are"), p.AbortedFrom[0]))
			}
		}
	}
	if len(guessed) > 0 {
		output.Warn(out, "The bucket shows only partitions that have segments. "+
			"If a topic had more, its keys would go to other partitions now. "+
			"Check these counts: --partitions "+strings.Join(guessed, ","))
	}
}
