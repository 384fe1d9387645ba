package cluster

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
)

func damageCommand(c *connect.Flags) *cobra.Command {
	cmd := cmdline.WithJSON(&cobra.Command{
		Use:   "damage [TOPIC]",
		Short: "List damaged files, and what the brokers have done",
		Long: `Lists the damage that the brokers have found in their files: what is still open,
and what has ended in the last 30 days. It reads no log; "cluster scrub" does that.

Exit codes: 0 no open damage is known, 10 damage is open, 11 a broker cannot tell,
for example because it is down or is one of Kafka.`,
		Example: `  gracchus cluster damage
  gracchus cluster damage orders --json`,
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: c.CompleteTopics(1),
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return withSurvey(cmd, c, args, func(ctx context.Context, s *admin.DamageSurvey) error {
			s.Read(ctx)
			listed := ListedDamage{Damage: damageOf(s), Open: s.Open(), Unchecked: uncheckedOf(s, (*admin.BrokerDamage).Unknown)}
			if err := cmdline.PrintResult(cmd, listed, func() error { return listed.print(cmd) }); err != nil {
				return err
			}
			return verdict(listed.Open, listed.Unchecked)
		})
	}
	return cmd
}

// withSurvey connects, and finds the brokers for the optional topic in args.
func withSurvey(cmd *cobra.Command, c *connect.Flags, args []string, run func(context.Context, *admin.DamageSurvey) error) error {
	var topic string
	if len(args) > 0 {
		topic = args[0]
		if err := protocol.ValidateTopicName(topic); err != nil {
			return exit.With(exit.Usage, err)
		}
	}
	return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
		// A silent broker must leave time to show the reports of the others.
		s, err := admin.NewDamageSurvey(ctx, cl.Client.Client, topic, c.Timeout/2)
		if err != nil {
			return err
		}
		return run(ctx, s)
	})
}

// verdict returns the error that sets the exit code. A broker that could not report does not count as "no damage".
func verdict(open int, unchecked []uncheckedBroker) error {
	var reasons []string
	if open > 0 {
		reasons = append(reasons, text.CountAs(open, "damaged part of a file remains", "damaged parts of files remain"))
	}
	for _, u := range unchecked {
		reasons = append(reasons, fmt.Sprintf("broker %d is unchecked: %s", u.Broker, u.Reason))
	}
	switch {
	case open > 0:
		return exit.Errorf(exit.Damaged, "%s", strings.Join(reasons, "; "))
	case len(unchecked) > 0:
		return exit.Errorf(exit.Unchecked, "%s", strings.Join(reasons, "; "))
	}
	return nil
}

// ListedDamage is the result of "cluster damage --json".
type ListedDamage struct {
	Damage    []listedDamage    `json:"damage"`
	Open      int               `json:"open"` // includes what the brokers have left out of a very long list
	Unchecked []uncheckedBroker `json:"unchecked"`
}

// listedDamage is a type of its own, because this JSON must stay the same when the brokers' format changes.
type listedDamage struct {
	Broker    int32     `json:"broker"`
	Topic     string    `json:"topic"`
	Partition int32     `json:"partition"`
	File      string    `json:"file"`
	From      int64     `json:"from"`
	To        int64     `json:"to"`
	Reason    string    `json:"reason"`
	Found     time.Time `json:"found"`
	State     string    `json:"state"`
	Detail    string    `json:"detail"`

	source replicastatus.Damage
}

type uncheckedBroker struct {
	Broker int32  `json:"broker"`
	Reason string `json:"reason"`
}

// damageOf returns the damage of all brokers, with the open damage last, where a terminal shows it.
func damageOf(s *admin.DamageSurvey) []listedDamage {
	ended, open := []listedDamage{}, []listedDamage{} // no null in JSON
	for _, b := range s.Brokers {
		for _, d := range slices.SortedFunc(slices.Values(b.Report.Damage), replicastatus.CompareDamage) {
			one := listedDamage{
				Broker: b.ID, Topic: d.Topic, Partition: d.Partition, File: d.File, From: d.From, To: d.To,
				Reason: d.Reason, Found: d.Found.UTC(), State: string(d.State), Detail: d.Detail, source: d,
			}
			if d.Topic == "" {
				one.Partition = -1
			}
			if d.State.Ended() {
				ended = append(ended, one)
			} else {
				open = append(open, one)
			}
		}
	}
	return append(ended, open...)
}

func uncheckedOf(s *admin.DamageSurvey, reason func(*admin.BrokerDamage) error) []uncheckedBroker {
	all := []uncheckedBroker{} // no null in JSON
	for _, b := range s.Brokers {
		if err := reason(b); err != nil {
			all = append(all, uncheckedBroker{Broker: b.ID, Reason: text.OneLine(err)})
		}
	}
	return all
}

func (l ListedDamage) print(cmd *cobra.Command) error {
	if len(l.Damage) == 0 && len(l.Unchecked) == 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), "No damage is known.")
	}
	table := output.NewTable(cmd.OutOrStdout(), "BROKER", "TOPIC", "PARTITION", "OFFSETS", "STATE", "FOUND", "FILE", "REMARKS")
	table.Whole = table.Header // a shortened path or reason would be useless, so long lines wrap
	unlisted := l.Open
	for _, d := range l.Damage {
		partition := ""
		if d.Topic != "" {
			partition = strconv.Itoa(int(d.Partition))
		}
		if !d.source.State.Ended() {
			unlisted--
		}
		table.Add(d.Broker, d.Topic, partition, d.source.Offsets(), d.State, d.Found.Format(time.RFC3339), d.File, d.source.Remarks())
	}
	if err := table.Print(); err != nil {
		return err
	}
	if hint := l.skipHint(); hint != "" {
		output.Warn(cmd.ErrOrStderr(), hint)
	}
	if unlisted > 0 {
		output.Warn(cmd.ErrOrStderr(), fmt.Sprintf("the list leaves out %s more; name a topic to see fewer", text.Thousands(unlisted)))
	}
	return nil
}

// skipHint says how to give up the unrepairable records. It is "" if there are none.
func (l ListedDamage) skipHint() string {
	var commands []string
	for _, d := range l.Damage {
		if d.source.State == replicastatus.DamageUnrepairable {
			commands = append(commands, replicastatus.SkipCommand(d.Topic, d.Partition))
		}
	}
	commands = lists.Distinct(commands) // one for each partition
	switch len(commands) {
	case 0:
		return ""
	case 1:
		return "consumers stop at unrepairable records; to give them up, run " + commands[0]
	}
	return fmt.Sprintf("consumers stop at unrepairable records in %s; to give them up, run a command for each, such as %s",
		text.Count(len(commands), "partition"), commands[0])
}
