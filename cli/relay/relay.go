// Package relay has the command "relay".
package relay

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/explain"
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

Producers write to a relay topic. The brokers copy each record to the ordinary topics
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

// ErrNotRelay is the error for an ordinary topic.
var ErrNotRelay = errors.New("is not a relay topic")

// checkRelays returns an error for each topic of the query that is not among the relay topics. failure is
// the error that came with them.
func checkRelays(ctx context.Context, cl connect.Cluster, q admin.RelayQuery, relays []diagnose.RelayTopic, failure error) error {
	var errs []error
	for _, t := range q.Metadata.Topics {
		name := explain.Message(t.Topic)
		switch {
		case slices.ContainsFunc(relays, func(r diagnose.RelayTopic) bool { return r.Name == name }):
		case t.ErrorCode != 0 && len(t.Partitions) == 0:
			errs = append(errs, explain.For(kerr.ErrorForCode(t.ErrorCode), "", "topic %s", name))
		case errors.Is(failure, kerr.TopicAuthorizationFailed) && len(q.Metadata.Topics) == 1:
			return &explain.Error{Text: fmt.Sprintf("no ACL allows this user to read the settings of topic %s (DESCRIBE_CONFIGS)", name), Err: failure}
		case failure == nil:
			err := CheckNotLost(ctx, cl, name)
			if err == nil {
				err = exit.Errorf(exit.NotFound, "topic %s %w", name, ErrNotRelay)
			}
			errs = append(errs, err)
		}
	}
	return errors.Join(append(errs, failure)...)
}

// Settings returns the settings of a relay topic, without its partitions.
func Settings(ctx context.Context, cl connect.Cluster, name string) (*diagnose.RelayTopic, error) {
	q, err := connect.RelayQuery(ctx, cl, []string{name})
	if err != nil {
		return nil, err
	}
	relays, err := admin.RelaySettings(ctx, q)
	switch err = checkRelays(ctx, cl, q, relays, err); {
	case err != nil:
		return nil, err
	case len(relays) == 0:
		return nil, explain.For(kerr.UnknownTopicOrPartition, "", "topic %s", name)
	case relays[0].Error != "":
		return nil, fmt.Errorf("topic %s: %s", name, relays[0].Error)
	}
	return &relays[0], nil
}

func completeRelays(c *connect.Flags, most int) cobra.CompletionFunc {
	return c.Complete(most, func(ctx context.Context, cl connect.Cluster) (names []string, err error) {
		q, err := connect.RelayQuery(ctx, cl, nil)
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
