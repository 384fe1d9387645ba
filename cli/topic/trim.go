package topic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/cli/relay"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/internal/text/timetext"
)

// TrimmedPartition is a partition of "topic trim --json".
type TrimmedPartition struct {
	Topic          string `json:"topic"`
	Partition      int32  `json:"partition"`
	StartOffset    int64  `json:"startOffset"` // before
	NewStartOffset int64  `json:"newStartOffset"`
	EndOffset      int64  `json:"endOffset"`
	Records        int64  `json:"records"` // offsets to delete
	Trimmed        bool   `json:"trimmed"`
}

// topicTrim is one call of "topic trim".
type topicTrim struct {
	topic      string
	partitions []int32 // none means all
	offset     *int64  // with neither this nor at, all records go
	at         *time.Time
}

func trimCommand(c *connect.Flags) *cobra.Command {
	var t topicTrim
	var offset int64
	var datetime string
	var empty, execute bool
	trim := cmdline.WithJSON(&cobra.Command{
		Use:   "trim TOPIC (--to-offset N | --to-datetime TIME | --empty)",
		Short: "Delete the oldest records of a topic, or all of them",
		Long: `Deletes the records before an offset or a time, or all records. The topic stays, and new
records continue its offsets. Without --execute this only shows what would be deleted.

Times are ` + cmdline.TimeHelp + `.`,
		Example: `  gracchus topic trim orders --partition 0 --to-offset 1500
  gracchus topic trim orders --to-datetime 7d --execute
  gracchus topic trim orders --empty --execute`,
		Args:              cmdline.Exactly(1, "the name of a topic"),
		ValidArgsFunction: c.CompleteTopics(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			t.topic = args[0]
			switch {
			case t.topic == "":
				return exit.Usagef("%s needs the name of a topic", cmd.CommandPath())
			case cmd.Flags().Changed("to-offset"):
				if offset < 0 {
					return exit.Usagef("--to-offset %d is no offset; --empty deletes all records", offset)
				}
				t.offset = &offset
			case cmd.Flags().Changed("to-datetime"):
				now := time.Now()
				at, err := cmdline.ParseTime(datetime, now)
				if err != nil {
					return exit.Usagef("--to-datetime: %w", err)
				}
				t.at = &at
				if timetext.IsFuture(at, now) {
					return exit.Usagef("%s; to delete all records, use --empty", cmdline.FutureText("to-datetime", at, now))
				}
			case !empty:
				return exit.Usagef("--empty=false says nothing about what to delete")
			}
			return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
				plan, err := t.plan(ctx, cl)
				if err != nil {
					return err
				}
				warnOfTrimmedJobs(ctx, cl, cmd.ErrOrStderr(), t.topic, plan)
				if execute {
					err = t.execute(ctx, cl, plan)
				}
				return errors.Join(err, printTrim(cmd, plan, execute))
			})
		},
	})
	flags := trim.Flags()
	flags.Int64Var(&offset, "to-offset", 0, "delete the records before this `offset`")
	flags.StringVar(&datetime, "to-datetime", "", "delete the records before the first one since this `time`")
	flags.BoolVar(&empty, "empty", false, "delete all records")
	flags.Int32SliceVarP(&t.partitions, "partition", "p", nil, "only these `partitions`, such as 0,2")
	flags.BoolVar(&execute, "execute", false, "delete the records")
	cmdline.OneOf(trim, "to-offset", "to-datetime", "empty")
	return trim
}

// plan returns the new start of each partition. It fails if one of them cannot be trimmed.
func (t *topicTrim) plan(ctx context.Context, cl connect.Cluster) (plan []TrimmedPartition, err error) {
	if err := t.check(ctx, cl); err != nil {
		return nil, err
	}
	starts, err := t.offsets(ctx, cl, admin.Earliest)
	if err != nil {
		return nil, err
	}
	ends, err := t.offsets(ctx, cl, admin.Latest) // before the search by time, so that records written meanwhile stay
	if err != nil {
		return nil, err
	}
	var since map[int32]int64
	if t.at != nil {
		if since, err = t.offsets(ctx, cl, max(t.at.UnixMilli(), 0)); err != nil {
			return nil, err
		}
	}
	for _, n := range t.partitions {
		start, end := starts[n], ends[n]
		to := end
		if t.offset != nil {
			if to = *t.offset; to > end {
				return nil, exit.Errorf(exit.NotFound, "partition %d of topic %s ends at offset %d, before %d; select partitions with --partition, or delete all records with --empty", n, t.topic, end, to)
			}
		} else if t.at != nil && since[n] >= 0 {
			to = min(since[n], end)
		}
		to = max(to, start)
		plan = append(plan, TrimmedPartition{Topic: t.topic, Partition: n, StartOffset: start, NewStartOffset: to, EndOffset: end, Records: to - start})
	}
	return plan, nil
}

// check completes the list of partitions, and refuses topics whose records the brokers would not delete.
func (t *topicTrim) check(ctx context.Context, cl connect.Cluster) error {
	topics, err := cl.Admin.ListTopicsWithInternal(ctx, t.topic)
	found := topics[t.topic]
	if err := cmp.Or(err, found.Err); err != nil {
		return explain.For(err, "", "topic %s", t.topic)
	}
	if found.IsInternal {
		return fmt.Errorf("topic %s belongs to the brokers, and only they delete its records", t.topic)
	}
	if len(t.partitions) == 0 {
		t.partitions = found.Partitions.Numbers()
	}
	t.partitions = slices.Compact(slices.Sorted(slices.Values(t.partitions)))
	for _, n := range t.partitions {
		if _, exists := found.Partitions[n]; !exists {
			return exit.Errorf(exit.NotFound, "topic %s has no partition %d", t.topic, n)
		}
	}
	settings, _ := admin.TopicResource(t.topic).Describe(ctx, cl) // if the user may not see them, the brokers refuse later
	if policy, known := settings["cleanup.policy"]; known && !strings.Contains(policy.Text(), "delete") {
		return fmt.Errorf("topic %s has cleanup.policy=%s, and records can be deleted only with delete or compact,delete; see gracchus config alter topic", t.topic, policy.Text())
	}
	if strings.EqualFold(settings[relayconfig.Enable].Text(), "true") {
		return fmt.Errorf("topic %s is a relay topic, and only the brokers delete its records", t.topic)
	}
	return relay.CheckNotLost(ctx, cl, t.topic)
}

// offsets returns an offset for each partition. It asks only their leaders, so that other partitions may be offline.
func (t *topicTrim) offsets(ctx context.Context, cl connect.Cluster, timestamp int64) (map[int32]int64, error) {
	offsets, err := admin.ListOffsets(ctx, cl, map[string][]int32{t.topic: t.partitions}, timestamp, admin.ReadUncommitted)
	if failed, ok := errors.AsType[*admin.PartitionError](err); ok {
		return nil, explain.For(failed.Err, "", "partition %d of topic %s", failed.Partition, t.topic)
	}
	if err != nil {
		return nil, explain.For(err, "", "topic %s", t.topic)
	}
	if len(offsets[t.topic]) < len(t.partitions) {
		return nil, fmt.Errorf("topic %s: the brokers did not report the offsets of all partitions", t.topic)
	}
	return offsets[t.topic], nil
}

// execute deletes the records, and marks the partitions that are done.
func (t *topicTrim) execute(ctx context.Context, cl connect.Cluster, plan []TrimmedPartition) error {
	offsets := kadm.Offsets{}
	for _, p := range plan {
		if p.Records > 0 {
			offsets.AddOffset(p.Topic, p.Partition, p.NewStartOffset, -1)
		}
	}
	deleted, requestErr := cl.Admin.DeleteRecords(ctx, offsets)
	var failed []error
	for i := range plan {
		p := &plan[i]
		r, responded := deleted.Lookup(p.Topic, p.Partition)
		if !responded && p.Records > 0 {
			r.Err = cmp.Or(requestErr, errors.New("its leader did not respond"))
		}
		p.Trimmed = r.Err == nil
		if !p.Trimmed {
			failed = append(failed, explain.For(r.Err, "", "partition %d of topic %s", p.Partition, p.Topic))
		}
	}
	if len(failed) > 0 {
		return fmt.Errorf("%d of %s failed, and you can repeat the command: %w", len(failed), text.Count(len(plan), "partition"), failed[0])
	}
	return nil
}

func printTrim(cmd *cobra.Command, plan []TrimmedPartition, executed bool) error {
	if cmdline.WantsJSON(cmd) {
		return output.JSON(cmd.OutOrStdout(), plan)
	}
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
