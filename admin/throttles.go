package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/protocol/report"
)

// idleThrottles returns the replication throttles that are set although no partition is being reassigned. They were probably
// forgotten. A throttle needs a rate on a broker, and usually no broker has one, so the rates are checked first.
func idleThrottles(ctx context.Context, client *kgo.Client, brokers []int32) (t diagnose.Throttles, err error) {
	// If some brokers have a rate, go on with those, even if others have not responded.
	throttled, ratesErr := brokersWithRate(ctx, client, brokers)
	if len(throttled) == 0 {
		return t, ratesErr
	}
	moving, err := reassignments(ctx, client)
	if err != nil {
		return t, err
	}
	if len(moving) > 0 { // the throttles are in use
		return t, nil
	}
	const allBrokers = "" // the resource with the defaults of all brokers
	broker := client.Broker(int(throttled[0]))
	shared, err := report.Describe(ctx, broker.Request, kmsg.ConfigResourceTypeBroker, []string{allBrokers}, nil)
	if err != nil {
		return t, err
	}
	// When a Gracchus command throttles a broker, it stores the earlier values in a "note": a setting in the defaults of all
	// brokers, whose name has the broker's id. The note stays until the throttle is removed.
	for _, id := range throttled {
		note := fmt.Sprintf("%s/broker/%d/", diagnose.ThrottleNote, id)
		isNote := func(c kmsg.DescribeConfigsResponseResourceConfig) bool { return strings.HasPrefix(c.Name, note) }
		if slices.ContainsFunc(shared[allBrokers].Configs, isNote) {
			t.BrokersWithNote = append(t.BrokersWithNote, id)
		}
	}
	if len(t.BrokersWithNote) == 0 {
		// No broker has a note from a Gracchus command, so another tool has set the rate. Kafka's tool for reassignments also names
		// the moving replicas in the settings of their topics, so look for such topics.
		t.Topics, err = topicsWithThrottledReplicas(ctx, broker)
	}
	return t, err
}

// brokersWithRate returns the brokers on which somebody has set the rate of a throttle.
func brokersWithRate(ctx context.Context, client *kgo.Client, brokers []int32) (throttled []int32, err error) {
	hasRate, errs := AskAll(brokers, func(id int32) (bool, error) {
		rates, err := BrokerSettings(ctx, client.Broker(int(id)), id, "leader.replication.throttled.rate",
			"follower.replication.throttled.rate")
		return err == nil && slices.ContainsFunc(rates, isDynamic), err
	})
	for i, id := range brokers {
		if hasRate[i] {
			throttled = append(throttled, id)
		}
	}
	slices.Sort(throttled)
	return throttled, firstNonNil(errs)
}

func isDynamic(c kmsg.DescribeConfigsResponseResourceConfig) bool {
	return c.Source == kmsg.ConfigSourceDynamicBrokerConfig || c.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig
}

// topicsWithThrottledReplicas returns the topics whose throttle names single replicas, sorted. Such a value is a list of
// partition:broker, unlike "*", which throttles all replicas.
func topicsWithThrottledReplicas(ctx context.Context, broker kmsg.Requestor) ([]string, error) {
	metadata, err := Metadata(ctx, broker)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, t := range metadata.Topics {
		if t.Topic != nil {
			names = append(names, *t.Topic)
		}
	}
	slices.Sort(names)
	listsReplicas := func(r kmsg.DescribeConfigsResponseResource) bool {
		return slices.ContainsFunc(r.Configs, func(c kmsg.DescribeConfigsResponseResourceConfig) bool {
			return c.Value != nil && strings.Contains(*c.Value, ":")
		})
	}
	found, err := describeTopicsIf(ctx, broker, names, listsReplicas, "leader.replication.throttled.replicas",
		"follower.replication.throttled.replicas")
	// describeTopicsIf returns the matching topics, and also those that it could not read. Keep only the matching ones.
	topics := slices.DeleteFunc(names, func(name string) bool { return !listsReplicas(found[name]) })
	return topics, errors.Join(err, firstTopicError(found))
}
