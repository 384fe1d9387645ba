package relay

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/newtopic"
	"github.com/gracchus-mq/gracchus/admin/relays"
	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
)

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
			routes, err := relays.ParseRoutes(args[1:])
			if err != nil {
				return exit.With(exit.Usage, err)
			}
			if err := cmdline.CheckSize(cmd, size); err != nil {
				return err
			}
			return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
				change, err := relays.PlanRoutes(ctx, cl.Client.Client, args[0], routes, size, replace)
				if errors.As(err, new(*relays.RouteExistsError)) {
					return exit.Errorf(exit.Exists, "%w; give --replace, and join the conditions with | to keep both", err)
				}
				if err != nil {
					return err
				}
				return changeRoutes(ctx, cl, cmd, change)
			})
		},
	}
	cmdline.AddSize(add, &size)
	add.Flags().BoolVar(&replace, "replace", false, "replace the condition of a route that exists")
	return add
}

// changeRoutes carries out a planned change, and prints its steps and its warnings.
func changeRoutes(ctx context.Context, cl connect.Cluster, cmd *cobra.Command, change *relays.RouteChange) error {
	if err := change.Execute(ctx, cl.Client.Client, output.LinePrinter(cmd.OutOrStdout())); err != nil {
		return err
	}
	output.WarnAll(cmd.ErrOrStderr(), change.Warnings)
	return nil
}

func routeRemoveCommand(c *connect.Flags) *cobra.Command {
	var ifExists bool
	remove := &cobra.Command{
		Use:   "remove TOPIC TARGET...",
		Short: "Remove routes",
		Long: `Removes the routes from a relay topic to these targets. The targets and their records
stay. Records that are ready are still forwarded.`,
		Example: `  gracchus relay route remove orders.in eu-orders`,
		Args:    cmdline.AtLeast(2, "the name of the relay topic and of a target"),
		RunE: c.Action(func(ctx context.Context, cl connect.Cluster, cmd *cobra.Command, args []string) error {
			change, err := relays.PlanRemoval(ctx, cl.Client.Client, args[0], args[1:], ifExists)
			if errors.Is(err, relays.ErrNoRoute) {
				return exit.With(exit.NotFound, err)
			}
			if err != nil {
				return err
			}
			return changeRoutes(ctx, cl, cmd, change)
		}),
	}
	// The shell completes the first argument with the relay topics, and the later ones with the targets of that topic.
	remove.ValidArgsFunction = func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return completeRelays(c, 1)(cmd, args, prefix)
		}
		const anyNumberOfArgs = 0
		completeTargets := c.Complete(anyNumberOfArgs, func(ctx context.Context, cl connect.Cluster) (targets []string, err error) {
			relay, err := admin.FindRelay(ctx, cl.Client.Client, args[0])
			if err != nil {
				return nil, err
			}
			for _, r := range relay.Routes {
				targets = append(targets, r.Target)
			}
			return targets, nil
		})
		return completeTargets(cmd, args, prefix)
	}
	remove.Flags().BoolVar(&ifExists, "if-exists", false, "routes that do not exist are no error")
	return remove
}
