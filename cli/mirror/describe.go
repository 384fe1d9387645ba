package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// describedMirror is the output of --json.
type describedMirror struct {
	Name          string               `json:"name"`
	Settings      map[string]string    `json:"settings"`
	Errors        []string             `json:"errors"`
	Progress      describedProgress    `json:"progress"`
	Partitions    []describedPartition `json:"partitions"`
	TopicProblems []describedProblem   `json:"topicProblems"`
	Groups        []describedGroup     `json:"groups"`
	QueuesHidden  bool                 `json:"queuesHidden"` // the source does not list queues that never had a worker
	ACLsPaused    bool                 `json:"aclsPaused"`   // a switch has turned the copying of ACLs off
}

// describedProgress has null for what is unknown.
type describedProgress struct {
	LagRecords    *int64 `json:"lagRecords"`
	LagSeconds    *int64 `json:"lagSeconds"`
	PercentCopied *int64 `json:"percentCopied"`
	SecondsLeft   *int64 `json:"secondsLeft"`
}

// describedPartition has null for what is unknown.
type describedPartition struct {
	Topic           string             `json:"topic"`
	Partition       int32              `json:"partition"`
	State           mirrorstatus.State `json:"state"`
	Reason          string             `json:"reason"`
	EndOffset       *int64             `json:"endOffset"`
	SourceEndOffset *int64             `json:"sourceEndOffset"`
	LagRecords      *int64             `json:"lagRecords"`
	LagSeconds      *int64             `json:"lagSeconds"`
	MissedOffsets   int64              `json:"missedOffsets"` // offsets that the source deleted before they were copied
}

type describedProblem struct {
	Topic  string             `json:"topic"`
	State  mirrorstatus.State `json:"state"`
	Reason string             `json:"reason"`
}

type describedGroup struct {
	Name            string   `json:"name"`
	MembersAtSource bool     `json:"membersAtSource"`
	MembersHere     bool     `json:"membersHere"`
	MaySkipRecords  bool     `json:"maySkipRecords"` // a queue lacks the start offset of a partition, and would skip its records
	Error           string   `json:"error"`
	TopicsLeftOut   []string `json:"topicsLeftOut"` // topics in the topology of a streams group that the mirror does not copy
}

func describeCommand(c *connect.Flags) *cobra.Command {
	return cmdline.WithJSON(&cobra.Command{
		Use:   "describe [NAME]",
		Short: "Show the state and the lag of each partition",
		Long: `Shows the state of each partition, its end offset here and at the source, and its lag.
SECONDS is the time since the partition last had everything. For a promoted partition,
the lag is what only the source has.

While a mirror is behind, it shows how much is copied, and estimates the time left.
Notes say why a partition has stopped, and which topics are left out.`,
		Example: `  gracchus mirror describe
  gracchus mirror describe old --json`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: completeMirrors(c),
		RunE: c.Action(func(ctx context.Context, cl connect.Cluster, cmd *cobra.Command, args []string) error {
			all, err := findMirrors(ctx, cl.Client.Client, args)
			if err != nil {
				return err
			}
			described := make([]describedMirror, len(all))
			for i, m := range all {
				described[i] = describe(m)
			}
			return cmdline.PrintResult(cmd, described, func() error { return printMirrors(cmd, all, described) })
		}),
	})
}

// findMirrors returns the mirror that the command's argument names, or all mirrors if there is no argument.
func findMirrors(ctx context.Context, cl *kgo.Client, names []string) ([]*mirrors.Mirror, error) {
	if len(names) == 0 {
		return mirrors.All(ctx, cl)
	}
	m, err := mirrors.Find(ctx, cl, names[0])
	return []*mirrors.Mirror{m}, err
}

// describe converts a mirror for the output.
func describe(m *mirrors.Mirror) describedMirror {
	errs := slices.Concat(m.Errors, m.GroupErrors, m.ACLProblems().Lines(), m.ACLsLeftPaused().Lines())
	d := describedMirror{ // the lists start empty, so that the JSON has [] instead of null
		Name:          m.Name,
		Settings:      m.Settings,
		Errors:        append([]string{}, errs...),
		Partitions:    []describedPartition{},
		TopicProblems: []describedProblem{},
		Groups:        []describedGroup{},
		QueuesHidden:  m.QueuesHidden,
		ACLsPaused:    m.ACLs.PausedMirror != "",
	}
	sum := m.Progress()
	d.Progress = describedProgress{
		LagRecords:    output.Known(sum.LagRecords),
		LagSeconds:    output.Known(sum.LagSeconds),
		PercentCopied: output.Known(sum.Percent),
		SecondsLeft:   output.Known(sum.SecondsLeft),
	}
	for _, p := range m.Rows() {
		d.Partitions = append(d.Partitions, describedPartition{
			Topic:           p.Topic,
			Partition:       p.Partition,
			State:           p.State,
			Reason:          p.Reason,
			EndOffset:       output.Known(p.End),
			SourceEndOffset: output.Known(p.SourceEnd),
			LagRecords:      output.Known(p.LagRecords),
			LagSeconds:      output.Known(p.LagSeconds),
			MissedOffsets:   p.Missed,
		})
	}
	for _, p := range m.Problems {
		d.TopicProblems = append(d.TopicProblems, describedProblem(p))
	}
	for _, g := range m.Groups {
		d.Groups = append(d.Groups, describedGroup{
			Name:            g.Name,
			MembersAtSource: g.MembersAtSource,
			MembersHere:     g.MembersHere,
			MaySkipRecords:  g.Unstarted,
			Error:           g.Problem(),
			TopicsLeftOut:   mirrors.TopicsLeftOut(g),
		})
	}
	return d
}

// printMirrors prints the table of partitions to standard output. Settings, progress and notes go to standard error.
func printMirrors(cmd *cobra.Command, all []*mirrors.Mirror, described []describedMirror) error {
	if len(all) == 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), "There are no mirrors.")
		return nil
	}
	table := output.NewTable(cmd.OutOrStdout(), "MIRROR", "TOPIC", "PARTITION", "STATE", "END", "SOURCE END", "LAG", "SECONDS")
	for _, m := range described {
		for _, p := range m.Partitions {
			table.Add(m.Name, p.Topic, p.Partition, string(p.State), p.EndOffset, p.SourceEndOffset, p.LagRecords, p.LagSeconds)
		}
	}
	if err := table.Print(); err != nil {
		return err
	}
	for _, m := range all {
		fmt.Fprintf(cmd.ErrOrStderr(), "\n%s\n", output.Printable(fmt.Sprintf("Mirror %s has %s.", m.Name, formatSettings(m.Settings))))
		for _, line := range []string{m.ACLRemark(), m.Progress().String()} {
			if line != "" {
				fmt.Fprintln(cmd.ErrOrStderr(), output.Printable(line))
			}
		}
		warn(cmd, m.Notes()...)
	}
	return nil
}

func formatSettings(settings map[string]string) string {
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		pairs = append(pairs, key+"="+text.ShellWord(settings[key]))
	}
	return strings.Join(pairs, ", ")
}
