package share

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report"
	"github.com/gracchus-mq/gracchus/protocol/report/sharestatus"
)

// describeTimeout limits the wait for other brokers.
const describeTimeout = 2 * time.Second

// GroupClient asks other brokers about share groups. It reads their reports, and is safe for concurrent use.
type GroupClient struct {
	View   *cluster.View
	Sender peer.Sender
}

// Describe returns the report of each group whose coordinator responds. If the result lacks some groups, failure is the error of
// one of them.
func (c GroupClient) Describe(ctx context.Context, groups []string) (described map[string]sharestatus.Group, failure error) {
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	finder := coordinator.Client{Topic: protocol.ConsumerOffsetsTopic, View: c.View}
	byBroker := map[int32][]string{}
	for _, group := range groups {
		if broker, err := finder.Find(group); err != nil {
			failure = fmt.Errorf("group %q: %w", group, err)
		} else {
			byBroker[broker] = append(byBroker[broker], group)
		}
	}
	described = map[string]sharestatus.Group{}
	reports := report.AskBrokers[sharestatus.Group](ctx, c.sender(peer.ForReports),
		kmsg.ConfigResourceTypeGroupConfig, sharestatus.GroupName, byBroker)
	for broker, results := range reports {
		for group, got := range results {
			if got.Err != nil {
				failure = fmt.Errorf("group %q on broker %d: %w", group, broker, got.Err)
			} else {
				described[group] = got.Report
			}
		}
	}
	return described, failure
}

// Claim sends a claim to brokers, and returns the result of each.
func (c GroupClient) Claim(
	ctx context.Context, brokers []int32, group string, claim sharestatus.Claim,
) map[int32]report.Result[sharestatus.Claimed] {
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	groups := map[int32][]string{}
	for _, broker := range brokers {
		groups[broker] = []string{group}
	}
	results := map[int32]report.Result[sharestatus.Claimed]{}
	reports := report.AskBrokers[sharestatus.Claimed](ctx, c.sender(peer.ForShareClaims),
		kmsg.ConfigResourceTypeGroupConfig, claim.Name(), groups)
	for broker, got := range reports {
		results[broker] = got[group]
	}
	return results
}

// sender adapts c.Sender to AskBrokers, which needs a send function for each broker. purpose selects one of the connections to the
// broker, so that claims and reports do not wait for each other.
func (c GroupClient) sender(purpose peer.Purpose) func(broker int32) report.Send {
	return func(broker int32) report.Send {
		return func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
			return c.Sender.Send(ctx, peer.Target{Broker: broker, Purpose: purpose}, req)
		}
	}
}
