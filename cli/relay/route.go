package relay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
	"github.com/gracchus-mq/gracchus/config/relayconfig"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol"
)

// conditionHelp is a part of the help texts.
const conditionHelp = `A condition is a pattern for the routing key, which is the header relay.key or else the
record's key. Dots separate words, * matches one word, and # matches any number of words.
NAME:PATTERN looks at a header. & means "and", and | means "or". Put a route in quotes,
because the shell knows these characters too.`

const newTopicsHelp = `New topics get the relay topic's number of replicas, and its max.message.bytes,
min.insync.replicas, flush.messages, flush.ms and unclean.leader.election.enable. The command
warns about an existing topic that is weaker.`

func routeCommand(c *connect.Flags) *cobra.Command {
	route := &cobra.Command{
		Use:     "route",
		Aliases: []string{"routes"},
		Short:   "Add and remove routes",
		Long: `Adds and removes the routes of a relay topic. Each target has one route. A change also
applies to the records that are undecided or waiting. The leaders learn of it a moment
after the command ends. "gracchus relay describe" lists the routes.`,
		Example: `  gracchus relay route add orders.in 'eu-orders=order.*.eu'
  gracchus relay route remove orders.in eu-orders`,
		RunE: cmdline.NeedsCommand,
	}
	route.AddCommand(routeAddCommand(c), routeRemoveCommand(c))
	return route
}

// parseRoutes reads arguments such as orders=#.
func parseRoutes(texts []string) (routes []diagnose.RelayRoute, err error) {
	seen := map[string]bool{}
	for _, text := range texts {
		target, condition, found := strings.Cut(text, "=")
		if target = strings.TrimSpace(target); !found || protocol.ValidateTopicName(target) != nil {
			return nil, exit.Usagef("the route %q is not accepted; write TARGET=CONDITION, such as 'orders=#'", text)
		}
		parsed, err := relayconfig.ParseCondition(condition)
		if err != nil {
			return nil, exit.Usagef("the condition of the route to %s: %w", target, err)
		}
		if seen[target] {
			return nil, exit.Usagef("there are two routes to %s; join their conditions with |", target)
		}
		seen[target] = true
		routes = append(routes, diagnose.RelayRoute{Target: target, Condition: parsed.String()})
	}
	return routes, nil
}

func routeAddCommand(c *connect.Flags) *cobra.Command {
	var size newtopic.Size
	var replace bool
	add := &cobra.Command{
		Use:   "add TOPIC TARGET=CONDITION...",
		Short: "Add routes, and create their targets",
		Long: `Adds routes to a relay topic, and creates those of their targets that do not exist. If a
target has a route with another condition, the exit code is 4, unless you give --replace.

` + newTopicsHelp + `

` + conditionHelp,
		Example: `  gracchus relay route add orders.in 'audit=#' 'eu-orders=order.*.eu | order.# & region:eu'
  gracchus relay route add orders.in 'audit=order.#' --replace`,
		Args:              cmdline.AtLeast(2, "the name of the relay topic and a route, such as 'orders=#'"),
		ValidArgsFunction: completeRelays(c, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			routes, err := parseRoutes(args[1:])
			if err == nil {
				err = cmdline.CheckSize(cmd, size)
			}
			if err != nil {
				return err
			}
			return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
				return addRoutes(ctx, newtopic.Creator{Cluster: cl.Client.Client, Out: cmd.OutOrStdout(), Size: size}, cmd.ErrOrStderr(), args[0], routes, replace)
			})
		},
	}
	cmdline.AddSize(add, &size)
	add.Flags().BoolVar(&replace, "replace", false, "replace the condition of a route that exists")
	return add
}

func addRoutes(ctx context.Context, c newtopic.Creator, notes io.Writer, name string, routes []diagnose.RelayRoute, replace bool) error {
	relay, err := admin.FindRelay(ctx, c.Cluster, name)
	if err != nil {
		return err
	}
	after := maps.Clone(relay.Config)
	var set []admin.Property
	var targets, done []string
	for _, r := range routes {
		setting := relayconfig.RoutePrefix + r.Target
		old, exists := relay.Config[setting]
		switch old = strings.TrimSpace(old); {
		case !exists:
			done = append(done, fmt.Sprintf("added the route from %s to %s", name, r.Target))
		case old == r.Condition:
			done = append(done, fmt.Sprintf("the route from %s to %s exists already", name, r.Target))
		case replace:
			done = append(done, fmt.Sprintf("replaced the route from %s to %s, whose condition was %s", name, r.Target, old))
		default:
			return exit.Errorf(exit.Exists, "the route from %s to %s exists with the condition %q; give --replace, and join the conditions with | to keep both", name, r.Target, old)
		}
		after[setting] = r.Condition
		targets = append(targets, r.Target)
		set = append(set, admin.Property{Name: setting, Value: r.Condition})
	}
	if _, err := relayconfig.Parse(after); err != nil {
		return fmt.Errorf("topic %s: %w", name, err)
	}
	missing, err := c.Missing(ctx, targets)
	var inherited map[string]string
	if err == nil && len(missing) > 0 {
		if c, inherited, err = c.ForTargets(ctx, name, nil); err == nil {
			err = cmp.Or(checkRouteRights(ctx, c.Cluster, name, set), c.Validate(ctx, missing, inherited, name, nil))
		}
	}
	if err == nil {
		err = c.CreateAll(ctx, missing, inherited)
	}
	if err == nil {
		err = admin.TopicResource(name).Alter(ctx, c.Cluster, set, nil)
	}
	if err != nil {
		return err
	}
	for _, line := range done {
		fmt.Fprintln(c.Out, output.Printable(line))
	}
	warnOfWeakTargets(ctx, c.Cluster, notes, name, targets)
	return nil
}

// checkRouteRights returns an error if the user may not set these routes. The brokers check the rights
// before they look for the targets.
func checkRouteRights(ctx context.Context, cl *kgo.Client, name string, routes []admin.Property) error {
	err := admin.TopicResource(name).Validate(ctx, cl, routes, nil)
	if errors.As(err, new(*explain.Error)) && !errors.Is(err, kerr.TopicAuthorizationFailed) {
		return nil
	}
	return err
}

func routeRemoveCommand(c *connect.Flags) *cobra.Command {
	var ifExists bool
	remove := &cobra.Command{
		Use:   "remove TOPIC TARGET...",
		Short: "Remove routes",
		Long: `Removes the routes from a relay topic to these targets. The targets and their records
stay. Records that are ready still get their copies.`,
		Example: `  gracchus relay route remove orders.in eu-orders`,
		Args:    cmdline.AtLeast(2, "the name of the relay topic and of a target"),
		RunE: c.Action(func(ctx context.Context, cl connect.Cluster, cmd *cobra.Command, args []string) error {
			relay, err := admin.FindRelay(ctx, cl.Client.Client, args[0])
			if err != nil {
				return err
			}
			var settings, targets []string
			var errs []error
			for _, target := range lists.Distinct(args[1:]) {
				if _, exists := relay.Config[relayconfig.RoutePrefix+target]; exists {
					settings = append(settings, relayconfig.RoutePrefix+target)
					targets = append(targets, target)
				} else if !ifExists {
					errs = append(errs, exit.Errorf(exit.NotFound, "there is no route from %s to %s", relay.Name, target))
				}
			}
			if len(errs) > 0 || len(settings) == 0 {
				return errors.Join(errs...)
			}
			if err := admin.TopicResource(relay.Name).Alter(ctx, cl, nil, settings); err != nil {
				return err
			}
			for _, target := range targets {
				fmt.Fprintf(cmd.OutOrStdout(), "removed the route from %s to %s\n", relay.Name, output.Printable(target))
			}
			if len(targets) == len(relay.Routes) && relay.AlternateTopic == "" {
				fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s has no route now, so all its records go to %s\n", relay.Name, output.Printable(relay.FailedTopic))
			}
			return nil
		}),
	}
	remove.ValidArgsFunction = func(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return completeRelays(c, 1)(cmd, args, begun)
		}
		return c.Complete(0, func(ctx context.Context, cl connect.Cluster) (targets []string, err error) {
			relay, err := admin.FindRelay(ctx, cl.Client.Client, args[0])
			if err != nil {
				return nil, err
			}
			for _, r := range relay.Routes {
				targets = append(targets, r.Target)
			}
			return targets, nil
		})(cmd, args, begun)
	}
	remove.Flags().BoolVar(&ifExists, "if-exists", false, "routes that do not exist are no error")
	return remove
}
