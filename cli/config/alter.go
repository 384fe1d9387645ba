package config

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/cli/cmdline"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
)

func alterCommand(c *connect.Flags) *cobra.Command {
	var add, remove []string
	var isDefault bool
	alter := &cobra.Command{
		Use:   "alter KIND NAME [--add-config name=value]... [--delete-config name]...",
		Short: "Change the configuration of a topic, group or broker, a log level, or a quota",
		Long: `Sets and deletes configurations of a topic, a group or a broker, or the quotas of a user,
a client or an IP address. Without its own value, the default applies again.

--default instead of a name changes what applies to all brokers, or to all users,
clients or addresses without a quota of their own.

Times and sizes may have units, as in retention.ms=7d and retention.bytes=10GiB.

The command acts at once. It warns of a change that can delete records, end a rule's
protection or lock clients out, and of the deletion of a value that was not set. Brokers
store a setting that they do not know, so it also warns of a name that looks misspelt.

For broker-logger, --add-config sets the level of a logger: TRACE, DEBUG, INFO, WARN,
ERROR or FATAL. With --delete-config it has the level of the logger "root" again. Levels
last until the broker stops.

One --add-config may have several settings with commas between them. Put a value in
[brackets] if it has a comma that is followed by a name and =. The condition of a route
needs them only if that name has a dot, or is a setting of topics.

Quotas: producer_byte_rate, consumer_byte_rate (bytes a second, for each broker),
request_percentage, controller_mutation_rate; for ip: connection_creation_rate.
Passwords of users are not here but in "gracchus user".`,
		Example: `  gracchus config alter topic orders --add-config retention.ms=1d --delete-config segment.ms
  gracchus config alter topic orders --add-config cleanup.policy=compact,delete
  gracchus config alter topic orders.in --add-config 'gracchus.relay.route.eu=order.*.eu | region:eu'
  gracchus config alter broker --default --add-config log.cleaner.threads=2
  gracchus config alter broker --default --add-config 'gracchus.topic.rule.keep.topics=orders-.*,gracchus.topic.rule.keep.protect=true'
  gracchus config alter broker-logger 1 --add-config kafka.request.logger=DEBUG
  gracchus config alter user alice client app --add-config producer_byte_rate=1MiB`,
		Args:              cmdline.AtLeast(1, "a kind and a name, such as: topic orders"),
		ValidArgsFunction: completeEntities(c),
		RunE: func(cmd *cobra.Command, args []string) error {
			e, err := parseEntity(args)
			if err != nil {
				return err
			}
			if err := checkAlterable(e, isDefault); err != nil {
				return err
			}
			set, err := cmdline.ParseProperties("add-config", add)
			if err != nil {
				return err
			}
			if len(set)+len(remove) == 0 {
				return exit.Usagef("say what to change, with --add-config or --delete-config")
			}
			if err := cmdline.CheckChange(set, remove); err != nil {
				return err
			}
			return c.Do(cmd, func(ctx context.Context, cl connect.Cluster) error {
				if err := checkBrokerIsAlive(ctx, cl, e[0]); err != nil {
					return err
				}
				var done outcome
				if e.hasQuotas() {
					done, err = alterQuotas(ctx, cl, e, set, remove)
				} else {
					done, err = alterConfigs(ctx, cl, e.resource(), set, remove)
				}
				if err != nil {
					return err
				}
				what := e.String()
				if isDefault {
					what += " (default)"
				}
				done.print(cmd, what, set, remove)
				return nil
			})
		},
	}
	alter.Flags().StringArrayVar(&add, "add-config", nil, "set a configuration, as `name=value`; may be repeated")
	alter.Flags().StringSliceVar(&remove, "delete-config", nil, "delete the configuration with this `name`; may be repeated")
	alter.Flags().BoolVar(&isDefault, "default", false, "change what applies where nothing else is set")
	return alter
}

// checkAlterable returns an error unless the arguments and --default name exactly one thing to change.
func checkAlterable(e entity, isDefault bool) error {
	last := e[len(e)-1]
	switch {
	case isDefault && last.kind == "topic":
		return exit.Usagef("topics have no common configuration here; the defaults of new topics are configurations of the brokers")
	case !last.named && last.kind == "topic":
		return exit.Usagef("which topic? Add its name")
	case !last.named && last.kind == "group":
		return exit.Usagef("which group? Add its name; the defaults of all groups are configurations of the brokers")
	case isDefault && last.kind == brokerLogger:
		return exit.Usagef("loggers have no common level; change them on each broker")
	case isDefault && last.named:
		return exit.Usagef("--default stands instead of the name %q; give only one of them", last.name)
	case !last.named && last.kind == brokerLogger:
		return exit.Usagef("which broker's loggers? Add its id")
	case !isDefault && !last.named:
		return exit.Usagef("which %s? Add a name, or --default", last.kind)
	}
	return checkBrokerID(e[0])
}
