package share

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/configreport"
	"github.com/gracchus-mq/gracchus/protocol/sharestatus"
)

// GroupClient asks group coordinators about share groups. It is safe for concurrent use.
type GroupClient struct {
	View   *cluster.View
	Sender peer.Sender
}

// Members returns the ids of the members of each group whose coordinator responds. The error is about one of the others.
func (c GroupClient) Members(ctx context.Context, groups []string) (members map[string][]string, failure error) {
	finder := coordinator.Client{Topic: protocol.ConsumerOffsetsTopic, View: c.View}
	byBroker := map[int32][]string{}
	for _, group := range groups {
		if broker, err := finder.Find(group); err != nil {
			failure = fmt.Errorf("group %q: %w", group, err)
		} else {
			byBroker[broker] = append(byBroker[broker], group)
		}
	}
	members = map[string][]string{}
	for broker, results := range configreport.AskBrokers[[][]byte](ctx, c.sendTo, kmsg.ConfigResourceTypeGroupConfig, sharestatus.MembersName, byBroker) {
		for group, got := range results {
			if got.Err != nil {
				failure = fmt.Errorf("group %q on broker %d: %w", group, broker, got.Err)
				continue
			}
			ids := make([]string, len(got.Report))
			for i, id := range got.Report {
				ids[i] = string(id)
			}
			members[group] = ids
		}
	}
	return members, failure
}

func (c GroupClient) sendTo(broker int32) configreport.Send {
	return func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
		return c.Sender.Send(ctx, peer.Target{Broker: broker, Purpose: peer.ForReports}, req)
	}
}
