package console

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// rightsTime is how long a page waits for the authorized operations of a resource.
const rightsTime = 500 * time.Millisecond

// authorizedOperations asks the brokers what the user may do with a resource. It returns 0 if they do not say. They answer
// only for topics, groups and the cluster, and only to users who may describe these.
func (own *ownRights) authorizedOperations(ctx context.Context, on resource) acl.Operations {
	ctx, cancel := context.WithTimeout(ctx, rightsTime)
	defer cancel()
	var bits int32
	switch on.kind {
	case acl.Cluster:
		allowed, err := admin.ClusterOperations(ctx, own.ownBroker)
		if err == nil {
			bits = int32(allowed)
		}
	case acl.Topic:
		bits = topicOperations(ctx, own.ownBroker, on.name)
	case acl.Group:
		bits = groupOperations(ctx, own.client, on.name)
	}
	return acl.Operations(max(bits, 0)) // a negative number is no answer
}

func topicOperations(ctx context.Context, broker kmsg.Requestor, name string) int32 {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	req.IncludeTopicAuthorizedOperations = true
	resp, err := req.RequestWith(ctx, broker)
	if err != nil || len(resp.Topics) != 1 || resp.Topics[0].ErrorCode != 0 {
		return 0
	}
	return resp.Topics[0].AuthorizedOperations
}

// groupOperations does not know the type of the group. It tries the requests for a share group, a consumer group, a classic
// group and a streams group, in this order.
func groupOperations(ctx context.Context, client *kgo.Client, name string) int32 {
	names := []string{name}
	queueReq := kmsg.ShareGroupDescribeRequest{GroupIDs: names, IncludeAuthorizedOperations: true}
	queues, err := queueReq.RequestWith(ctx, client)
	if err == nil && len(queues.Groups) == 1 && queues.Groups[0].ErrorCode == 0 {
		return queues.Groups[0].AuthorizedOperations
	}
	groupReq := kmsg.ConsumerGroupDescribeRequest{Groups: names, IncludeAuthorizedOperations: true}
	groups, err := groupReq.RequestWith(ctx, client)
	if err == nil && len(groups.Groups) == 1 && groups.Groups[0].ErrorCode == 0 {
		return groups.Groups[0].AuthorizedOperations
	}
	classicReq := kmsg.DescribeGroupsRequest{Groups: names, IncludeAuthorizedOperations: true}
	classic, err := classicReq.RequestWith(ctx, client)
	if err == nil && len(classic.Groups) == 1 && classic.Groups[0].ErrorCode == 0 {
		return classic.Groups[0].AuthorizedOperations
	}
	return streamsGroupOperations(ctx, client, name)
}

// streamsGroupOperations looks for the coordinator itself, because kgo does not route this request.
func streamsGroupOperations(ctx context.Context, client *kgo.Client, name string) int32 {
	coordinator, found := kadm.NewClient(client).FindGroupCoordinators(ctx, name)[name]
	if !found || coordinator.Err != nil {
		return 0
	}
	req := kmsg.StreamsGroupDescribeRequest{Groups: []string{name}, IncludeAuthorizedOperations: true}
	resp, err := req.RequestWith(ctx, client.Broker(int(coordinator.NodeID)))
	if err != nil || len(resp.Groups) != 1 || resp.Groups[0].ErrorCode != 0 {
		return 0
	}
	return resp.Groups[0].AuthorizedOperations
}
