package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
)

// idleThrottles returns the throttles of replication, unless partitions are moving. Usually no broker has a rate, and
// then it asks nothing else.
func idleThrottles(ctx context.Context, client *kgo.Client, brokers []int32) (t diagnose.Throttles, err error) {
	rated, err := brokersWithRate(ctx, client, brokers)
	if len(rated) == 0 {
		return t, err
	}
	if moving, err := isMoving(ctx, client); moving || err != nil {
		return t, err
	}
	const allBrokers = ""
	shared, err := describeResources(ctx, client.Broker(int(rated[0])), kmsg.ConfigResourceTypeBroker, []string{allBrokers}, nil)
	if err != nil {
		return t, err
	}
	for _, id := range rated {
		note := fmt.Sprintf("%s/broker/%d/", diagnose.ThrottleNote, id)
		if slices.ContainsFunc(shared[allBrokers].Configs, func(c kmsg.DescribeConfigsResponseResourceConfig) bool { return strings.HasPrefix(c.Name, note) }) {
			t.Noted = append(t.Noted, id)
		}
	}
	if len(t.Noted) == 0 {
		t.Topics, err = topicsWithThrottledReplicas(ctx, client.Broker(int(rated[0])))
	}
	return t, err
}

// brokersWithRate returns the brokers on which somebody has set the rate of a throttle.
func brokersWithRate(ctx context.Context, client *kgo.Client, brokers []int32) (rated []int32, failure error) {
	var mu sync.Mutex // guards the results
	var asking sync.WaitGroup
	for _, id := range brokers {
		asking.Go(func() {
			name := strconv.Itoa(int(id))
			found, err := describeResources(ctx, client.Broker(int(id)), kmsg.ConfigResourceTypeBroker, []string{name},
				[]string{"leader.replication.throttled.rate", "follower.replication.throttled.rate"})
			if err == nil {
				err = kerr.ErrorForCode(found[name].ErrorCode)
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failure = err
			} else if slices.ContainsFunc(found[name].Configs, isDynamic) {
				rated = append(rated, id)
			}
		})
	}
	asking.Wait()
	slices.Sort(rated)
	return rated, failure
}

func isDynamic(c kmsg.DescribeConfigsResponseResourceConfig) bool {
	return c.Source == kmsg.ConfigSourceDynamicBrokerConfig || c.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig
}

func isMoving(ctx context.Context, client *kgo.Client) (bool, error) {
	req := kmsg.NewPtrListPartitionReassignmentsRequest()
	req.TimeoutMillis = 1000
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return false, err
	}
	return len(resp.Topics) > 0, kerr.ErrorForCode(resp.ErrorCode)
}

// topicsWithThrottledReplicas returns the topics whose throttle names single replicas, in order.
func topicsWithThrottledReplicas(ctx context.Context, broker kmsg.Requestor) ([]string, error) {
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, broker)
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
	found, err := describeResources(ctx, broker, kmsg.ConfigResourceTypeTopic, names, []string{"leader.replication.throttled.replicas", "follower.replication.throttled.replicas"})
	return slices.DeleteFunc(names, func(name string) bool {
		return !slices.ContainsFunc(found[name].Configs, func(c kmsg.DescribeConfigsResponseResourceConfig) bool {
			return c.Value != nil && strings.Contains(*c.Value, ":")
		})
	}), errors.Join(err, firstError(found))
}
