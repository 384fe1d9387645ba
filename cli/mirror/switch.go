package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// This file has what the two kinds of switch, "promote" and "failover", share.

const reminderInterval = 15 * time.Second

// switchAction carries out a switch. The *mirrors.Mirror describes the state before it, and lists only the selected topics.
type switchAction func(context.Context, *cobra.Command, *mirrors.Switch, *mirrors.Mirror) error

// switchCommand makes command run the checks that "promote" and "failover" share, and then carryOut.
func switchCommand(c *connect.Flags, command *cobra.Command, carryOut switchAction) *cobra.Command {
	const usage = "switch only the topics that match this `pattern` (default: switch all topics, and stop copying new ones)"
	run := func(ctx context.Context, cmd *cobra.Command, base mirrors.Command, pattern *mirrorconfig.Pattern) error {
		s := &mirrors.Switch{Command: base, Topics: pattern}
		m, err := s.Find(ctx)
		if err != nil {
			return err
		}
		if len(s.MovedAway) > 0 {
			// An earlier switch has moved their clients to the other cluster, and has fenced them here.
			note := "these topics are fenced, and stay so: " + text.List(s.MovedAway, maxListedNames) + "; first run gracchus mirror follow"
			if len(m.Topics) == 0 { // Find leaves out the fenced topics, so nothing is left to switch
				return errors.New(note)
			}
			warn(cmd, note)
		}
		if s.Topics != nil && len(m.Topics) == 0 {
			return errNoTopicMatches(cmd, m)
		}
		if err := s.CheckRights(ctx, m); err != nil {
			return err
		}
		// An ACL in this cluster that denies writes, such as the fence of an earlier switch, would refuse producers even after the switch.
		if err := s.CheckNotDenied(ctx, m); err != nil {
			warn(cmd, err.Error())
		}
		warnOfACLs(cmd, m)
		warn(cmd, m.NotSearching().Lines()...)
		warn(cmd, m.StreamsNotes()...)
		return carryOut(ctx, cmd, s, m)
	}
	return onTopics(c, command, usage, run)
}

// reminder returns a function that prints now and then what the command waits for.
func reminder(cmd *cobra.Command) func(error) {
	var last time.Time
	return func(err error) {
		if time.Since(last) >= reminderInterval {
			first, _, _ := strings.Cut(err.Error(), "\n")
			fmt.Fprintln(cmd.ErrOrStderr(), "waiting for", output.Printable(first))
			last = time.Now()
		}
	}
}

func topicList(m *mirrors.Mirror) string {
	return fmt.Sprintf("%s of mirror %s (%s)", text.Count(len(m.Topics), "topic"), m.Name,
		cmp.Or(text.List(m.Names(), maxListedNames), "none"))
}

const repeatSwitch = "the switch is not complete, so repeat the command"

// stopCopy stops copying the wanted topics, which makes them take writes.
func stopCopy(ctx context.Context, cmd *cobra.Command, s *mirrors.Switch, wanted func(topic string) bool) (*mirrors.Mirror, error) {
	m, err := s.Stop(ctx, wanted)
	if err != nil {
		return nil, failure(cmd, repeatSwitch, err)
	}
	say(cmd, "promoted %s", topicList(m))
	return m, nil
}
