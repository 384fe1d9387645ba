package relay

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
)

func describeCommand(c *connect.Flags) *cobra.Command {
	const anyNumberOfTopics = 0
	return cmdline.WithJSON(&cobra.Command{
		Use:   "describe [TOPIC...]",
		Short: "Show routes, and what is undecided, waiting, overdue and failed",
		Long: `Shows the routes of relay topics, the targets that block, and what the leader of each
partition reports. Without a name it shows all relay topics.

  UNDECIDED  half messages without a decision
  WAITING    timers that are not due
  READY      records yet to be forwarded, and records that the leader has not read
  OVERDUE    how long the most overdue timer, check or blocked target has waited
  FAILED     records in the failed topic since this broker began to lead

A partition has counts only in the state "running". In these states it may have pending
records, although JSON has 0:

  loading      the leader reads the partition's state
  paused       the leader has met an error
  no-leader    the partition has no leader
  no-report    the leader does not respond
  unsupported  the leader has no relay topics, such as a broker of Kafka

For a topic with --dedup-window, a line below the table has the duplicates that the present
leaders have dropped, and the number of ids that they remember.

The output has headers also in a pipe, so scripts should use --json.`,
		Example: `  gracchus relay describe orders.in
  gracchus relay describe --json | jq '.[].partitions[] | select(.state != "running")'`,
		ValidArgsFunction: completeRelays(c, anyNumberOfTopics),
		RunE: c.Action(func(ctx context.Context, cl connect.Cluster, cmd *cobra.Command, args []string) error {
			q, err := admin.NewTopicQuery(ctx, cl.Client.Client, args...)
			if err != nil {
				return err
			}
			relays, err := admin.Relays(ctx, q) // after an error, relays still has the topics that could be read
			if len(args) > 0 {
				err = admin.CheckRelays(ctx, q, relays, err) // adds an error for each named topic that is no relay topic
			} else {
				// Topics can lose their relay settings when the cluster's metadata is restored from a backup. The list then lacks them.
				someLost := warnOfLostRelays(ctx, cl, cmd.ErrOrStderr(), q)
				switch {
				case errors.Is(err, kerr.TopicAuthorizationFailed):
					fmt.Fprintln(cmd.ErrOrStderr(),
						"warning: relay topics may be missing here, because this user may not read the settings of some topics")
					err = nil
				case err == nil && len(relays) == 0 && !cmdline.WantsJSON(cmd) && !someLost:
					fmt.Fprintln(cmd.ErrOrStderr(), "There are no relay topics. See gracchus relay create --help.")
				}
			}
			if cmdline.WantsJSON(cmd) {
				return errors.Join(err, output.JSON(cmd.OutOrStdout(), relays))
			}
			for i := range relays {
				if i > 0 {
					fmt.Fprintln(cmd.OutOrStdout())
				}
				err = errors.Join(err, printRelay(cmd.OutOrStdout(), &relays[i]))
			}
			return err
		}),
	})
}

func printRelay(out io.Writer, t *diagnose.RelayTopic) error {
	fmt.Fprintf(out, "Relay topic %s\n%s\n", output.Printable(t.Name), output.Columns(destinations(t)))
	table := output.NewTable(out, "PARTITION", "LEADER", "STATE", "UNDECIDED", "WAITING", "READY", "OVERDUE", "FAILED")
	if table.Width == 0 {
		// The output is not a terminal. Give it a width, so that the table keeps its header and alignment, but without bold text.
		table.Width = 200
		table.Plain = true
	}
	for _, p := range t.Partitions {
		var leader any = p.Leader
		if p.Leader < 0 {
			leader = ""
		}
		if !p.Counted() { // the counts are unknown, and zeros would mislead
			table.Add(p.Partition.Partition, leader, p.State, "", "", "", "", "")
			continue
		}
		var failed int64
		for _, n := range p.Failed {
			failed += n
		}
		table.Add(p.Partition.Partition, leader, p.State, p.Undecided, p.Waiting, p.Ready+p.Unread, cmdline.FormatMS(p.OverdueMS), failed)
	}
	if err := table.Print(); err != nil {
		return err
	}
	if notes := notesOf(t); len(notes) > 0 {
		fmt.Fprintln(out)
		for _, note := range notes {
			fmt.Fprintln(out, output.Printable(note))
		}
	}
	return nil
}

// destinations lists where the records of a relay topic go, as pairs of a label and a text. Topics that are not set get no line.
func destinations(t *diagnose.RelayTopic) (lines [][2]string) {
	add := func(kind, topic, rest string) {
		if t.IsMissing(topic) {
			topic += " (missing)"
		}
		if topic != "" {
			lines = append(lines, [2]string{kind, output.Printable(topic + rest)})
		}
	}
	if t.Error != "" { // the settings could not be read
		lines = append(lines, [2]string{"Settings", output.Printable(t.Error)})
	}
	for _, r := range t.Routes {
		add("Route", r.Target, " = "+r.Condition)
	}
	add("Alternate topic", t.AlternateTopic, "")
	add("Check topic", t.CheckTopic, "")
	add("Failed topic", t.FailedTopic, "")
	return lines
}

// notesOf returns the lines below the table of partitions.
func notesOf(t *diagnose.RelayTopic) (notes []string) {
	for _, p := range t.Partitions {
		if p.Error != "" {
			notes = append(notes, fmt.Sprintf("Partition %d: %s", p.Partition.Partition, p.Error))
		}
		if p.MemoryFull {
			notes = append(notes, fmt.Sprintf("Partition %d: its leader has refused records at gracchus.relay.memory.bytes in the last minute",
				p.Partition.Partition))
		}
		for _, b := range p.Blocked {
			notes = append(notes, fmt.Sprintf("Partition %d: %s has blocked for %s, with %d to copy: %s",
				p.Partition.Partition, diagnose.BlockedName(b), cmdline.FormatMS(time.Now().UnixMilli()-b.SinceMS), b.Records, b.Error))
		}
	}
	total, _ := t.Total()
	if total.Unanswered > 0 {
		notes = append(notes, fmt.Sprintf("Unanswered: nobody has answered the checks of %s", text.Count(total.Unanswered, "half message")))
	}
	if window := t.DedupWindowMS(); window > 0 {
		notes = append(notes, fmt.Sprintf("Duplicates: %d dropped; the window of %s has %s",
			total.Duplicates, cmdline.FormatMS(window), text.Count(total.DedupIDs, "id")))
	}
	var failed []string
	for _, name := range slices.Sorted(maps.Keys(total.Failed)) {
		failed = append(failed, fmt.Sprintf("%d %s", total.Failed[name], name))
	}
	if len(failed) > 0 {
		notes = append(notes, fmt.Sprintf("Failed: %s; see gracchus consume %s --from-beginning --format json",
			strings.Join(failed, ", "), t.FailedTopic))
	}
	return notes
}
