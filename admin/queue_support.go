package admin

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/cluster/feature"
)

// QueueSupport says which brokers have the job settings of a queue, such as its pause. These exist only in brokers with the
// feature queue.version of Gracchus.
type QueueSupport struct {
	Broker         kmsg.Requestor // a broker that has these settings; if there is none, any broker
	HasJobSettings bool           // some broker has them
}

// brokerPatience is how long to wait for each broker when all brokers are asked.
const brokerPatience = 2 * time.Second

// FindQueueSupport asks the brokers for the feature queue.version. It leaves out those that do not respond.
func FindQueueSupport(ctx context.Context, client *kgo.Client) (QueueSupport, error) {
	support := QueueSupport{Broker: client, HasJobSettings: true}
	// If the feature is finalized for the whole cluster, any broker will do.
	cluster, err := Versions(ctx, client)
	if err != nil {
		return support, err
	}
	if HasFeature(cluster, feature.Queue, 1) {
		return support, nil
	}
	// Otherwise ask each broker whether it supports the feature.
	support.HasJobSettings = false
	ids, err := brokerIDs(ctx, client)
	if err != nil {
		return support, err
	}
	ctx, cancel := context.WithTimeout(ctx, brokerPatience)
	defer cancel()
	all := make([]*kmsg.ApiVersionsResponse, len(ids))
	var asking sync.WaitGroup
	for i, id := range ids {
		asking.Go(func() { all[i], _ = Versions(ctx, client.Broker(int(id))) })
	}
	asking.Wait()
	isQueueFeature := func(f kmsg.ApiVersionsResponseSupportedFeature) bool { return f.Name == feature.Queue }
	for i, versions := range all {
		if versions != nil && slices.ContainsFunc(versions.SupportedFeatures, isQueueFeature) {
			support.Broker = client.Broker(int(ids[i]))
			support.HasJobSettings = true
		}
	}
	return support, nil
}

// brokerIDs returns the sorted ids of the brokers that run.
func brokerIDs(ctx context.Context, client *kgo.Client) (ids []int32, err error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{} // nil would ask for all
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	for _, b := range resp.Brokers {
		ids = append(ids, b.NodeID)
	}
	slices.Sort(ids)
	return ids, nil
}
