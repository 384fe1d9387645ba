package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
)

// creation is one run of "mirror create".
type creation struct {
	topics, groups string
	configs        []string
	replicas       int16
	acls           bool

	cmd      *cobra.Command
	name     string
	pattern  mirrorconfig.Pattern
	settings map[string]string
}

func createCommand(c *connect.Flags) *cobra.Command {
	var n creation
	create := cmdline.WithYes(&cobra.Command{
		Use:   "create NAME --topics PATTERN",
		Short: "Begin to copy topics of another cluster",
		Long: `Checks that every broker reaches the source in its file NAME.properties, and stores the
mirror. The brokers then create the matching topics, also those that the source gets
later. A pattern is a regular expression for the whole name. The brokers' own topics,
such as __consumer_offsets, never match.

A topic that exists here stays as it is, and is not copied; after a switch, "gracchus
mirror follow" changes that. Relay topics are left out.

For a mirror that exists, the command asks, and replaces its patterns and settings. Without
a terminal or --yes it exits with 4. Topics that follow go on following.

A copy loses the records that the source deletes. With --config retention.ms or
retention.bytes, it keeps and deletes records by its own retention instead.

With --acls, the mirror also removes the ACLs that only this cluster has, now and later.
The command lists them, and asks. The ACLs of the cluster itself stay as they are.`,
		Example: `  gracchus mirror create old --topics 'orders.*|payments'
  gracchus mirror create main --topics '.*' -r 3 --config min.insync.replicas=2`,
		Args:              oneName,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			n.cmd = cmd
			n.name = args[0]
			if err := n.parse(); err != nil {
				return err
			}
			return run(c, cmd, func(ctx context.Context, cl *kgo.Client) error {
				if err := n.store(ctx, cl); err != nil {
					return err
				}
				if err := n.awaitStart(ctx, cl, c.Timeout); err != nil {
					return err
				}
				c.PrintNext(cmd.ErrOrStderr(), "gracchus mirror describe "+n.name)
				return nil
			})
		},
	})
	flags := create.Flags()
	flags.Var((*patternFlag)(&n.topics), "topics", "copy the topics that match this `pattern`")
	flags.Var((*patternFlag)(&n.groups), "groups", "copy the offsets of the groups that match this `pattern`; '' copies none (default all)")
	flags.BoolVar(&n.acls, "acls", false,
		"replace the ACLs of all topics, groups and transactional ids by the source's, until the first switch")
	flags.StringArrayVar(&n.configs, "config", nil, "a setting of the topics that replaces the source's, as `name=value`; may be repeated")
	flags.Int16VarP(&n.replicas, "replication-factor", "r", -1, "`number` of replicas of each partition")
	return create
}

func (n *creation) parse() (err error) {
	if n.topics == "" {
		return exit.Usagef("--topics is missing; '.*' copies all topics")
	}
	n.pattern, err = parsePattern("topics", n.topics)
	if err != nil {
		return err
	}
	if _, err := parsePattern("groups", n.groups); err != nil {
		return err
	}
	configs, err := cmdline.ParseProperties("config", n.configs)
	if err != nil {
		return err
	}
	if err := cmdline.CheckSize(n.cmd, newtopic.Size{Replicas: n.replicas}); err != nil {
		return err
	}
	n.settings = map[string]string{mirrorconfig.Topics: n.topics}
	if n.cmd.Flags().Changed("groups") {
		n.settings[mirrorconfig.Groups] = n.groups
	}
	if n.acls {
		n.settings[mirrorconfig.ACLs] = "true"
	}
	if n.replicas > 0 {
		n.settings[mirrorconfig.ReplicationFactor] = strconv.Itoa(int(n.replicas))
	}
	for _, p := range configs {
		n.settings[mirrorconfig.ConfigPrefix+p.Name] = p.Value
	}
	return nil
}

// store checks the source and this cluster, and stores the mirror.
func (n *creation) store(ctx context.Context, cl *kgo.Client) error {
	source, brokers, err := mirrors.Probe(ctx, cl, n.name) // brokers is the number of running brokers in this cluster
	if err != nil {
		return err
	}
	if int(n.replicas) > brokers {
		return fmt.Errorf("--replication-factor is %d, but this cluster has %s", n.replicas, text.Count(brokers, "running broker"))
	}
	old, err := mirrors.Find(ctx, cl, n.name)
	if errors.Is(err, mirrors.ErrNotFound) {
		old = &mirrors.Mirror{}
	} else if err != nil {
		return err
	}
	matching := slices.DeleteFunc(slices.Clone(source.Topics), func(name string) bool { return !n.pattern.MatchesTopic(name) })
	if len(matching) == 0 {
		return exit.Errorf(exit.NotFound,
			"no topic of the source matches %s; the pattern is a regular expression for the whole name, and the user in %s.properties may see %s",
			text.ShellWord(n.topics), n.name, cmp.Or(text.List(source.Topics, maxListedNames), "no topic"))
	}
	n.settings[mirrorconfig.ClusterID] = source.ClusterID
	if !maps.Equal(old.Settings, n.settings) {
		if err := n.checkAndAsk(ctx, cl, old, matching, source.Related); err != nil {
			return err
		}
	}
	if err := mirrors.Store(ctx, cl, n.name, old.Settings, n.settings); err != nil {
		return err
	}
	if old.ACLs.PausedMirror == n.name && !n.acls {
		warn(n.cmd, "without --acls, the mirror does not copy ACLs again")
		return mirrors.ForgetPausedACLs(ctx, cl, n.name)
	}
	return nil
}

// checkAndAsk refuses a mirror that cannot work, and asks the user before the command replaces settings, removes ACLs or leaves
// topics out. old is the stored mirror of this name, or empty. matching lists the source's topics that match the pattern. related
// lists, sorted, the topics that have the same topic id here and in the source, and so can follow the source.
func (n *creation) checkAndAsk(ctx context.Context, cl *kgo.Client, old *mirrors.Mirror, matching, related []string) error {
	oldID := old.Settings[mirrorconfig.ClusterID]
	newID := n.settings[mirrorconfig.ClusterID]
	if oldID != "" && oldID != newID {
		return exit.Errorf(exit.Exists, "mirror %s copies the cluster %q, but %s.properties now leads to %q; "+
			"correct the file, or use another name", n.name, oldID, n.name, newID)
	}
	topicsHere, err := kadm.NewClient(cl).ListTopics(ctx)
	if err != nil {
		return err
	}
	questions, err := n.aclQuestions(ctx, cl, old)
	if err != nil {
		return err
	}
	if old.Settings != nil {
		questions = append(questions,
			fmt.Sprintf("Mirror %s exists with %s. This command replaces those settings.", n.name, formatSettings(old.Settings)))
	}
	if old.OwnRetention() && !n.ownRetention() {
		questions = append(questions, "Without a retention of their own, its topics lose all records that the source has deleted.")
	}
	// A conflict is a matching topic that exists here, is not in this mirror yet, and has another id than in the source.
	var conflicts []string
	for _, name := range matching {
		_, canFollow := slices.BinarySearch(related, name)
		if topicsHere.Has(name) && !old.Has(name) && !canFollow {
			conflicts = append(conflicts, name)
		}
	}
	if len(conflicts) == len(matching) {
		return exit.Errorf(exit.Exists, "all matching topics exist here already: %s; they have other ids than the source's, "+
			"so delete them first", text.List(conflicts, maxListedNames))
	}
	conflicts = slices.DeleteFunc(conflicts, mirrorconfig.IsSystemName) // the mirror skips these, and awaitStart names them
	if len(conflicts) > 0 {
		questions = append(questions, fmt.Sprintf("These topics exist here, and will not be copied: %s.",
			text.List(conflicts, maxListedNames)))
	}
	if len(questions) == 0 {
		return nil
	}
	if err := cmdline.Agree(n.cmd, "%s Go on?", strings.Join(questions, " ")); err != nil {
		return exit.With(exit.Exists, err)
	}
	return nil
}

// ownRetention reports whether --config gives the copies their own retention, so that they keep what the source deletes.
func (n *creation) ownRetention() bool {
	return mirrorconfig.SetsRetention(n.settings, mirrorconfig.ConfigPrefix)
}
