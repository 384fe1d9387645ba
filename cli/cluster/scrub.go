package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

func scrubCommand(c *connect.Flags) *cobra.Command {
	var wait bool
	cmd := cmdline.WithJSON(&cobra.Command{
		Use:   "scrub [TOPIC]",
		Short: "Check a topic on the disks of all replicas, or show the checks",
		Long: `With a topic, makes every broker read its replicas of that topic from the disk, and
repair what is damaged. A running check of the topic begins anew. The brokers go on
when the command ends.

Without a topic, shows the progress of these checks, and when each log directory was
last checked completely.

Exit codes: 0 done, 10 damage remains after --wait, 11 a broker is unchecked, for
example because it is down or is one of Kafka.`,
		Example: `  gracchus cluster scrub orders --wait
  gracchus cluster scrub`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: c.CompleteTopics(1),
	})
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the checks of topics and the repairs have ended")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return withSurvey(cmd, c, args, func(ctx context.Context, s *admin.DamageSurvey) error {
			return scrubRun{cmd: cmd, flags: c, args: args, wait: wait}.run(ctx, s)
		})
	}
	return cmd
}

type scrubRun struct {
	cmd   *cobra.Command
	flags *connect.Flags
	args  []string // the topic, if there is one
	wait  bool
}

func (r scrubRun) run(ctx context.Context, s *admin.DamageSurvey) error {
	if err := r.begin(ctx, s); err != nil {
		return err
	}
	if r.wait {
		ctx, erase := output.ShowProgress(ctx, r.cmd.ErrOrStderr())
		err := s.Wait(ctx)
		erase()
		if err != nil {
			return err
		}
	}
	shown := newScrubs(s, len(r.args) == 0)
	if err := cmdline.PrintResult(r.cmd, shown, func() error { return r.print(shown) }); err != nil {
		return err
	}
	if !r.wait {
		return verdict(0, shown.Unchecked)
	}
	return verdict(shown.Open, shown.Unchecked)
}

func (r scrubRun) begin(ctx context.Context, s *admin.DamageSurvey) error {
	if len(r.args) == 0 {
		s.Read(ctx)
		return nil
	}
	err := s.StartScrub(ctx)
	if errors.Is(err, kerr.ClusterAuthorizationFailed) {
		return exit.Errorf(exit.Denied, "nothing was started: that needs the right Alter on the cluster")
	}
	return err
}

// Scrubs is the result of "cluster scrub --json".
type Scrubs struct {
	Directories []scrubbedDirectory `json:"directories"`
	Topics      []scrubbedTopic     `json:"topics"`
	ListedDamage

	mayLackEnded bool // a broker may have forgotten damage that has ended
}

type scrubbedDirectory struct {
	Broker    int32      `json:"broker"`
	Directory string     `json:"directory"`
	State     string     `json:"state"`
	Percent   int        `json:"percent"`
	Checked   *time.Time `json:"checked"`
	Overdue   bool       `json:"overdue"`
	Incidents int        `json:"incidents"` // how often it had damage in the last 30 days
	Replace   bool       `json:"replace"`   // the disk should be replaced
	Error     string     `json:"error"`
}

type scrubbedTopic struct {
	Broker    int32      `json:"broker"`
	Directory string     `json:"directory"`
	Topic     string     `json:"topic"`
	State     string     `json:"state"`
	Percent   int        `json:"percent"`
	Checked   *time.Time `json:"checked"`
	Bytes     int64      `json:"bytes"`
	Error     string     `json:"error"`
}

func newScrubs(s *admin.DamageSurvey, withDirectories bool) Scrubs {
	shown := Scrubs{
		Directories:  []scrubbedDirectory{}, // no null in JSON
		Topics:       []scrubbedTopic{},
		ListedDamage: ListedDamage{Damage: damageOf(s), Open: s.Open(), Unchecked: uncheckedOf(s, (*admin.BrokerDamage).Unchecked)},
	}
	for _, b := range s.Brokers {
		if replicastatus.MayLackEnded(b.Report.Damage) {
			shown.mayLackEnded = true
		}
		for _, scrub := range b.Report.Scrubs {
			one := scrubbedTopic{
				Broker: b.ID, Directory: scrub.Directory, Topic: scrub.Topic,
				State: scrub.State(), Percent: scrub.Percent(), Bytes: scrub.DoneBytes, Error: scrub.Error,
			}
			if scrub.Error == "" {
				one.Checked = timeOrNil(scrub.Ended)
			}
			shown.Topics = append(shown.Topics, one)
		}
		if !withDirectories {
			continue
		}
		for _, d := range b.Report.Directories {
			shown.Directories = append(shown.Directories, scrubbedDirectory{
				Broker: b.ID, Directory: d.Path, State: d.State(), Percent: d.Pass.Percent(), Checked: timeOrNil(d.Checked),
				Overdue: d.Overdue, Incidents: d.Incidents, Replace: d.ShouldBeReplaced(), Error: d.Pass.Error,
			})
		}
	}
	return shown
}

func timeOrNil(at time.Time) *time.Time {
	if at.IsZero() {
		return nil
	}
	return new(at.UTC())
}

func (r scrubRun) print(s Scrubs) error {
	table := output.NewTable(r.cmd.OutOrStdout(), "BROKER", "DIRECTORY", "TOPIC", "STATE", "PROGRESS", "LAST CHECKED", "REMARKS")
	add := func(broker int32, directory, topic, state string, percent int, checked *time.Time, remarks string) {
		progress, at := "", ""
		if state == replicastatus.ScrubRunning {
			progress = fmt.Sprintf("%d %%", percent)
		}
		if checked != nil {
			at = checked.Format(time.RFC3339)
		}
		table.Add(broker, directory, topic, state, progress, at, remarks)
	}
	for _, d := range s.Directories {
		add(d.Broker, d.Directory, "*", d.State, d.Percent, d.Checked, d.remarks())
	}
	for _, t := range s.Topics {
		add(t.Broker, t.Directory, t.Topic, t.State, t.Percent, t.Checked, t.Error)
	}
	if err := table.Print(); err != nil {
		return err
	}
	r.printHints(s)
	return nil
}

func (d scrubbedDirectory) remarks() string {
	var remarks []string
	if d.Overdue {
		remarks = append(remarks, "overdue")
	}
	if d.Incidents > 0 {
		remarks = append(remarks, text.Count(d.Incidents, "incident")+" of damage in 30 days")
	}
	if d.Replace {
		remarks = append(remarks, "replace the disk")
	}
	if d.Error != "" {
		remarks = append(remarks, d.Error)
	}
	return strings.Join(remarks, "; ")
}

func (r scrubRun) printHints(s Scrubs) {
	out := r.cmd.ErrOrStderr()
	if len(r.args) == 0 && len(s.Directories) == 0 && len(s.Unchecked) == 0 {
		output.Warn(out, "the log directories are hidden: that needs the right Describe on the cluster")
	}
	var next []string
	if slices.ContainsFunc(s.Topics, func(t scrubbedTopic) bool { return t.State == replicastatus.ScrubRunning }) {
		next = append(next, "gracchus cluster scrub --wait")
	} else if r.wait && len(s.Damage) == 0 && len(s.Unchecked) == 0 {
		fmt.Fprintln(out, "No damage is known.")
	}
	if len(s.Damage) > 0 {
		fmt.Fprintf(out, "Damaged parts of files: %s open, %s ended in the last 30 days.\n", text.Thousands(s.Open), s.countEnded())
		next = append(next, strings.Join(append([]string{"gracchus cluster damage"}, r.args...), " "))
	}
	if len(next) > 0 {
		r.flags.PrintNext(out, next...)
	}
}

// countEnded says how much damage has ended.
func (s Scrubs) countEnded() string {
	ended := 0
	for _, d := range s.Damage {
		if d.source.State.Ended() {
			ended++
		}
	}
	if s.mayLackEnded {
		return "at least " + text.Thousands(ended)
	}
	return text.Thousands(ended)
}
