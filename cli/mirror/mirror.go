// Package mirror has the command "mirror". The top-level package mirror defines the words of mirrors, and package admin/mirrors the
// obstacles.
//
// The commands "promote" and "failover" are the two kinds of switch. A topic is "closed" while it follows, because it refuses
// producers.
package mirror

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/cli/client"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// Command returns the commands for mirrors.
func Command() *cobra.Command {
	return connect.Parent(&cobra.Command{
		Use:   "mirror",
		Short: "Let topics follow another cluster with the same offsets, and switch over",
		Long: `A mirror copies topics of another cluster, the source, byte for byte. Their settings
and the offsets of their groups follow, too. Clients can read these topics here, and
can write to them after a switch.

Run these commands against the cluster that gets the copy. Each of its brokers needs
the file NAME.properties in the folder gracchus.mirror.sources.dir. The file has the
source's bootstrap.servers, and the other properties of a --command-config file.

You can repeat each command after an interruption.

` + exit.Help,
		Example: `  gracchus mirror create old --topics 'orders.*|payments'
  gracchus mirror describe old
  gracchus mirror promote old`,
	}, createCommand, describeCommand, promoteCommand, failoverCommand, drillCommand, followCommand, deleteCommand)
}

// oneName checks that the only argument is a valid name of a mirror.
var oneName = cobra.MatchAll(cmdline.Exactly(1, "the name of the mirror"), func(_ *cobra.Command, args []string) error {
	if err := mirrorconfig.CheckName(args[0]); err != nil {
		return exit.With(exit.Usage, err)
	}
	return nil
})

func completeMirrors(c *connect.Flags) cobra.CompletionFunc {
	const maxArguments = 1
	return c.Complete(maxArguments, func(ctx context.Context, cl connect.Cluster) (names []string, err error) {
		all, err := mirrors.All(ctx, cl.Client.Client)
		for _, m := range all {
			names = append(names, m.Name)
		}
		return names, err
	})
}

// run connects, and calls action. --timeout applies to each step and not to the whole action, which may ask the user or wait.
func run(c *connect.Flags, cmd *cobra.Command, action func(ctx context.Context, cl *kgo.Client) error) error {
	cl, err := c.Connect(cmd, clientOptions(c.Timeout)...)
	if err != nil {
		return err
	}
	defer cl.Close()
	return exit.Classify(action(cmd.Context(), cl.Client))
}

// topicsAction carries out a command on some topics of a mirror. The pattern is nil if --topics is not given.
type topicsAction func(context.Context, *cobra.Command, mirrors.Command, *mirrorconfig.Pattern) error

// onTopics sets up a command that takes the name of a mirror, and runs carryOut. It adds the flags --yes and --topics. usage is
// the help text of --topics.
func onTopics(c *connect.Flags, command *cobra.Command, usage string, carryOut topicsAction) *cobra.Command {
	command.Flags().Var(new(patternFlag), "topics", usage)
	command.Args = oneName
	command.ValidArgsFunction = completeMirrors(c)
	command.RunE = func(cmd *cobra.Command, args []string) error {
		pattern, err := selectedTopics(cmd)
		if err != nil {
			return err
		}
		return run(c, cmd, func(ctx context.Context, cl *kgo.Client) error {
			// Patience is how long a step is allowed to make no progress. The callback Waiting prints what a step waits for.
			base := mirrors.Command{Client: cl, Mirror: args[0], Patience: c.Timeout, Waiting: reminder(cmd)}
			return carryOut(ctx, cmd, base, pattern)
		})
	}
	return cmdline.WithYes(command)
}

// clientOptions makes the client give up its own retries early, because the commands repeat their steps themselves, for up to
// timeout. It also lets the client refresh its metadata often.
func clientOptions(timeout time.Duration) []kgo.Opt {
	return []kgo.Opt{
		client.RequestTimeout(timeout),
		kgo.RetryTimeout(max(timeout/10, time.Second)),
		kgo.MetadataMinAge(100 * time.Millisecond),
	}
}

// failure returns the error "what: cause". err may be a list of obstacles. The first is then the cause, and the others are printed as
// warnings.
func failure(cmd *cobra.Command, what string, err error) error {
	if obstacles, ok := errors.AsType[mirrors.Obstacles](err); ok {
		lines := obstacles.Lines()
		warn(cmd, lines[1:]...)
		err = errors.New(lines[0])
	}
	return fmt.Errorf("%s: %w", what, err)
}

// patternFlag is a flag with a regular expression. If the flag is repeated, its values are joined with |.
type patternFlag string

func (p *patternFlag) Set(value string) error {
	if *p != "" {
		*p += "|"
	}
	*p += patternFlag(value)
	return nil
}

func (p *patternFlag) String() string { return string(*p) }

func (p *patternFlag) Type() string { return "string" }

func parsePattern(flag, value string) (mirrorconfig.Pattern, error) {
	pattern, err := mirrorconfig.ParsePattern(value)
	if err != nil {
		return pattern, exit.Usagef("--%s takes a regular expression for the whole name, such as 'orders.*|payments' or '.*': %w", flag, err)
	}
	return pattern, nil
}

// selectedTopics returns the pattern of --topics, or nil without that flag.
func selectedTopics(cmd *cobra.Command) (*mirrorconfig.Pattern, error) {
	flag := cmd.Flags().Lookup("topics")
	if !flag.Changed {
		return nil, nil
	}
	pattern, err := parsePattern(flag.Name, flag.Value.String())
	return &pattern, err
}

func errNoTopicMatches(cmd *cobra.Command, m *mirrors.Mirror) error {
	pattern := cmd.Flags().Lookup("topics").Value.String()
	return exit.Errorf(exit.NotFound, "no topic of mirror %s matches %s; gracchus mirror describe lists them",
		m.Name, text.ShellWord(pattern))
}

func warn(cmd *cobra.Command, lines ...string) {
	for _, line := range lines {
		output.Warn(cmd.ErrOrStderr(), line)
	}
}

// say prints a line of output. It escapes control characters, because the line may have names from the source.
func say(cmd *cobra.Command, format string, args ...any) {
	fmt.Fprintln(cmd.OutOrStdout(), output.Printable(fmt.Sprintf(format, args...)))
}

const maxListedNames = 20

// deleteCommand returns "mirror delete". In its help, "forgotten producers" are producers that still write to the source after the
// switch.
func deleteCommand(c *connect.Flags) *cobra.Command {
	return cmdline.WithYes(&cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a mirror whose topics have been switched",
		Long: `Deletes a mirror, and no record. The brokers then stop watching the source for forgotten
producers. The command refuses while a topic follows: to end a trial, use
"gracchus mirror failover" first.`,
		Example:           "  gracchus mirror delete old",
		Args:              oneName,
		ValidArgsFunction: completeMirrors(c),
		RunE: func(cmd *cobra.Command, args []string) error {
			return run(c, cmd, func(ctx context.Context, cl *kgo.Client) error {
				m, err := mirrors.Find(ctx, cl, args[0])
				if err != nil {
					return err
				}
				if stillFollowing := m.NamesIf(mirrorconfig.State.IsCopy); len(stillFollowing) > 0 {
					return fmt.Errorf("mirror %s still has topics that follow: %s; first run gracchus mirror promote or failover",
						m.Name, text.List(stillFollowing, maxListedNames))
				}
				warn(cmd, m.UncopiedRecords().Lines()...)
				if err := cmdline.Confirm(cmd, "Delete mirror %s? Its topics stay.", m.Name); err != nil {
					return err
				}
				if err := mirrors.Delete(ctx, cl, m); err != nil {
					return err
				}
				say(cmd, "deleted mirror %s", m.Name)
				return nil
			})
		},
	})
}
