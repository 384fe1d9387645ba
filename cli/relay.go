package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/facts"
)

// relayCommand returns the commands for relay topics.
func relayCommand() *cobra.Command {
	return parent(&cobra.Command{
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

` + exitCodes,
		Example: `  gracchus relay create orders.in --route 'orders=#' --checks
  echo later | gracchus produce orders.in --delay 10m
  echo paid | gracchus produce orders.in --key 17 -H relay.action=half -H relay.id=a1
  echo | gracchus produce orders.in --key 17 -H relay.action=commit -H relay.id=a1
  gracchus relay route add orders.in 'eu-orders=order.*.eu'
  gracchus relay describe orders.in`,
	}, relayCreateCommand, relayRouteCommand, relayDescribeCommand)
}

// metadataOf asks for the named topics, or for all. It creates none.
func metadataOf(ctx context.Context, from kmsg.Requestor, names []string) (*kmsg.MetadataResponse, error) {
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	return req.RequestWith(ctx, from)
}

// relayQuery asks for the named topics, or for all. One broker gets at most half of the time that is left.
func relayQuery(ctx context.Context, cl cluster, names []string) (facts.RelayQuery, error) {
	metadata, err := metadataOf(ctx, cl, names)
	q := facts.RelayQuery{Client: cl.Client.Client, Metadata: metadata, Patience: 5 * time.Second}
	if deadline, ok := ctx.Deadline(); ok {
		q.Patience = min(q.Patience, time.Until(deadline)/2)
	}
	return q, err
}

// errNotRelay is the error for an ordinary topic.
var errNotRelay = errors.New("is not a relay topic")

// checkRelays returns an error for each topic of the query that is not among the relay topics. failure is
// the error that came with them.
func checkRelays(ctx context.Context, cl cluster, q facts.RelayQuery, relays []diagnose.RelayTopic, failure error) error {
	var errs []error
	for _, t := range q.Metadata.Topics {
		name := message(t.Topic)
		switch {
		case slices.ContainsFunc(relays, func(r diagnose.RelayTopic) bool { return r.Name == name }):
		case t.ErrorCode != 0 && len(t.Partitions) == 0:
			errs = append(errs, explained(kerr.ErrorForCode(t.ErrorCode), "", "topic %s", name))
		case errors.Is(failure, kerr.TopicAuthorizationFailed) && len(q.Metadata.Topics) == 1:
			return &brokerError{fmt.Sprintf("no ACL allows this user to read the settings of topic %s (DESCRIBE_CONFIGS)", name), failure}
		case failure == nil:
			err := checkNotLostRelay(ctx, cl, name)
			if err == nil {
				err = exitErrorf(exitNotFound, "topic %s %w", name, errNotRelay)
			}
			errs = append(errs, err)
		}
	}
	return errors.Join(append(errs, failure)...)
}

// relaySettings returns the settings of a relay topic, without its partitions.
func relaySettings(ctx context.Context, cl cluster, name string) (*diagnose.RelayTopic, error) {
	q, err := relayQuery(ctx, cl, []string{name})
	if err != nil {
		return nil, err
	}
	relays, err := facts.RelaySettings(ctx, q)
	switch err = checkRelays(ctx, cl, q, relays, err); {
	case err != nil:
		return nil, err
	case len(relays) == 0:
		return nil, explained(kerr.UnknownTopicOrPartition, "", "topic %s", name)
	case relays[0].Error != "":
		return nil, fmt.Errorf("topic %s: %s", name, relays[0].Error)
	}
	return &relays[0], nil
}

func completeRelays(c *connection, most int) cobra.CompletionFunc {
	return c.complete(most, func(ctx context.Context, cl cluster) (names []string, err error) {
		q, err := relayQuery(ctx, cl, nil)
		if err != nil {
			return nil, err
		}
		relays, err := facts.RelaySettings(ctx, q)
		for _, r := range relays {
			names = append(names, r.Name)
		}
		return names, err
	})
}
