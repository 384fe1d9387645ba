// Package relay has the command "relay". The top-level package relay defines the words of relay topics.
package relay

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
)

// Command returns the commands for relay topics.
func Command() *cobra.Command {
	return connect.Parent(&cobra.Command{
		Use:     "relay",
		Aliases: []string{"relays"},
		Short:   "Create and describe relay topics: routes, timers and half messages",
		Long: `Creates and describes relay topics, and changes their routes.

Producers write to a relay topic. The brokers forward each record to the ordinary topics
whose routes it matches: at once, after a delay, or after the commit of a half message.
Consumers read those topics.

Headers make half messages and decisions. A decision must go to the partition of its
half message, so give both the same key.

To change other settings, use "gracchus config alter". To delete a relay topic with its
pending records, use "gracchus topic delete".

` + exit.Help,
		Example: `  gracchus relay create orders.in --route 'orders=#' --checks
  echo later | gracchus produce orders.in --delay 10m
  echo paid | gracchus produce orders.in --key 17 -H relay.action=half -H relay.id=a1
  echo | gracchus produce orders.in --key 17 -H relay.action=commit -H relay.id=a1
  gracchus relay route add orders.in 'eu-orders=order.*.eu'
  gracchus relay describe orders.in`,
	}, createCommand, routeCommand, describeCommand)
}

// completeRelays returns the shell completion for the names of relay topics. most is the maximum number of arguments, or 0 for any.
func completeRelays(c *connect.Flags, most int) cobra.CompletionFunc {
	return c.Complete(most, func(ctx context.Context, cl connect.Cluster) (names []string, err error) {
		q, err := admin.NewTopicQuery(ctx, cl.Client.Client)
		if err != nil {
			return nil, err
		}
		relays, err := admin.RelaySettings(ctx, q)
		for _, r := range relays {
			names = append(names, r.Name)
		}
		return names, err
	})
}
