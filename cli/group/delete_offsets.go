package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/offsetreset"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
)

// In place of committed offsets, a queue has start offsets, from which it delivers records.

// DeletedOffset is one entry in the output of "group delete-offsets --json".
type DeletedOffset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    *int64 `json:"offset"` // the deleted offset; null if a queue had no start offset yet
}

func groupDeleteOffsetsCommand(c *connect.Flags) *cobra.Command {
	var chosen topicFlags
	remove := cmdline.WithJSON(cmdline.WithYes(&cobra.Command{
		Use:   "delete-offsets GROUP (--topic TOPIC | --all-topics)",
		Short: "Delete the offsets of a group for topics that it no longer reads",
		Long: `Deletes committed offsets of a group, and prints them. Its members may run if they do not
read these topics. A consumer group without members ends with its last offset. On a
terminal the command asks first.

A queue must have no workers, and forgets whole topics.`,
		Example: `  gracchus group delete-offsets billing --topic orders
  gracchus group delete-offsets billing --topic orders:0,2 --yes`,
		Args:              cmdline.Exactly(1, "the name of a group"),
		ValidArgsFunction: c.CompleteGroups(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			wanted, err := chosen.partitions()
			if err != nil {
				return err
			}
			what := cmp.Or(strings.Join(chosen.topics, ", "), "all topics")
			if err := cmdline.Confirm(cmd, "Delete the offsets of group %s for %s?", args[0], what); err != nil {
				return err
			}
			return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
				deleted, err := deleteOffsets(ctx, cl, args[0], wanted)
				table := output.NewTable(cmd.OutOrStdout(), "TOPIC", "PARTITION", "DELETED OFFSET")
				for _, d := range deleted {
					table.Add(d.Topic, d.Partition, d.Offset)
				}
				// The result is printed even after an error, because some offsets may be deleted.
				result := append([]DeletedOffset{}, deleted...)
				printErr := cmdline.PrintResult(cmd, result, table.Print)
				return errors.Join(err, printErr)
			})
		},
	}))
	chosen.addTo(remove)
	return remove
}

// deleteOffsets deletes a group's offsets for the wanted topics, or for all if wanted is empty. It returns the deleted offsets.
func deleteOffsets(ctx context.Context, cl connect.Cluster, name string, wanted kadm.TopicsSet) (deleted []DeletedOffset, err error) {
	g, err := admin.GroupState(ctx, cl.Client.Client, name)
	if err != nil {
		return nil, err
	}
	present, err := offsetreset.Current(ctx, cl.Admin, g)
	if err != nil {
		return nil, err
	}
	chosen, err := chooseOffsets(g, present, wanted)
	if err != nil {
		return nil, err
	}
	var results kadm.DeleteOffsetsResponses
	err = admin.AwaitCoordinator(ctx, func() (err error) {
		results, err = admin.DeleteGroupOffsets(ctx, cl.Admin, g, chosen)
		return err
	})
	if err != nil {
		return nil, explain.For(err, "", "group %s", name)
	}
	var firstErr error
	for _, t := range chosen.Sorted() {
		for _, n := range t.Partitions {
			err := results[t.Topic][n]
			if err == nil {
				deleted = append(deleted, DeletedOffset{Topic: t.Topic, Partition: n, Offset: output.Known(present[t.Topic][n].At)})
			} else if firstErr == nil {
				firstErr = explain.For(err, "", "topic %s of group %s", t.Topic, name)
			}
		}
	}
	return deleted, firstErr
}

// chooseOffsets returns the partitions whose offsets are to be deleted. It fails if a wanted offset does not exist, or if the group
// still reads its topic, so that a mistake deletes nothing.
func chooseOffsets(g admin.Group, present kadm.Offsets, wanted kadm.TopicsSet) (chosen kadm.TopicsSet, err error) {
	present.Each(func(o kadm.Offset) {
		partitions, isNamed := wanted[o.Topic]
		wantsWholeTopic := isNamed && len(partitions) == 0
		isWanted := len(wanted) == 0 || wantsWholeTopic || wanted.Lookup(o.Topic, o.Partition)
		exists := o.At >= 0 || g.IsQueue() // a queue can have a partition without a start offset
		if isWanted && exists {
			chosen.Add(o.Topic, o.Partition)
		}
	})
	for _, t := range wanted.Sorted() {
		if g.IsQueue() && len(t.Partitions) > 0 {
			return nil, fmt.Errorf("%s is a queue, which can forget only whole topics: write --topic %s", g.Name, t.Topic)
		}
		if len(chosen[t.Topic]) == 0 {
			return nil, exit.Errorf(exit.NotFound, "group %s has no such offsets for topic %s", g.Name, t.Topic)
		}
		for _, n := range t.Partitions {
			if !chosen.Lookup(t.Topic, n) {
				return nil, exit.Errorf(exit.NotFound, "group %s has no offset for partition %d of topic %s", g.Name, n, t.Topic)
			}
		}
	}
	for _, t := range chosen.Sorted() {
		if g.Reads(t.Topic) {
			return nil, fmt.Errorf("group %s reads topic %s: stop its members first", g.Name, t.Topic)
		}
	}
	return chosen, nil
}
