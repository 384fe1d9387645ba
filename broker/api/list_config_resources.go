package api

import (
	"context"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// configResourceTypes are the types that a request can name, in the order of the response.
var configResourceTypes = []kmsg.ConfigResourceType{
	kmsg.ConfigResourceTypeGroupConfig, kmsg.ConfigResourceTypeClientMetrics, kmsg.ConfigResourceTypeBrokerLogger,
	kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeTopic,
}

// listConfigResources lists the resources that DescribeConfigs can describe (KIP-1142). Version 0 lists only
// subscriptions to the metrics of clients, which Gracchus does not have, so its response is always empty.
func (h *configHandlers) listConfigResources(
	ctx context.Context, r *server.Request, req *kmsg.ListConfigResourcesRequest, resp *kmsg.ListConfigResourcesResponse,
) error {
	err := clusterError(r, acl.DescribeConfigs)
	if err == nil && r.Header.Version > 0 {
		resp.ConfigResources, err = h.listResources(ctx, req.ResourceTypes)
	}
	resp.ErrorCode = h.codes.of(err)
	return nil
}

// listResources returns the resources of these types. Without types, it returns all.
func (h *configHandlers) listResources(
	ctx context.Context, types []int8,
) (all []kmsg.ListConfigResourcesResponseConfigResource, err error) {
	for _, t := range types {
		if !slices.Contains(configResourceTypes, kmsg.ConfigResourceType(t)) {
			return nil, kerr.UnsupportedVersion // an unknown type, which a newer client may send
		}
	}
	for _, t := range configResourceTypes {
		if len(types) > 0 && !slices.Contains(types, int8(t)) {
			continue
		}
		names, err := h.resourceNames(ctx, t)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			all = append(all, kmsg.ListConfigResourcesResponseConfigResource{Name: name, Type: int8(t)})
		}
	}
	return all, nil
}

// resourceNames returns the names of all resources of one type. There are none for client metrics.
func (h *configHandlers) resourceNames(ctx context.Context, t kmsg.ConfigResourceType) (names []string, err error) {
	switch t {
	case kmsg.ConfigResourceTypeGroupConfig:
		return h.groups.Groups(ctx)
	case kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger:
		for _, b := range h.view.Snapshot().Brokers() {
			names = append(names, strconv.Itoa(int(b.ID)))
		}
	case kmsg.ConfigResourceTypeTopic:
		for topic := range h.view.Snapshot().Topics() {
			names = append(names, topic.Name)
		}
		slices.Sort(names)
	}
	return names, nil
}
