package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/topics"
)

// incrementalAlterConfigs sets, deletes, appends to and subtracts from single configurations
// (KIP-339).
func (h *configHandlers) incrementalAlterConfigs(
	ctx context.Context, r *server.Request, req *kmsg.IncrementalAlterConfigsRequest, resp *kmsg.IncrementalAlterConfigsResponse,
) error {
	changes := incrementalChanges(req)
	// Some settings make the broker write records to another topic: the dead letter topic of a group, and the routes of a relay
	// topic. deadLetterRights and relayRights check that the sender would be allowed to do that itself.
	apply := func(c *resourceChange) error {
		switch c.kind {
		case kmsg.ConfigResourceTypeBroker:
			forAllBrokers := c.name == ""
			return h.brokers.IncrementalAlter(ctx, forAllBrokers, c.ops, req.ValidateOnly)
		case kmsg.ConfigResourceTypeGroupConfig:
			rights := deadLetterRights{r: r, view: h.view, shares: h.shares}
			return h.groups.IncrementalAlter(ctx, c.name, c.ops, rights, req.ValidateOnly)
		case kmsg.ConfigResourceTypeBrokerLogger:
			return alterLoggers(h.levels, c.ops, req.ValidateOnly)
		}
		return h.topics.IncrementalAlterConfigs(ctx, c.name, c.ops, relayRights(r), req.ValidateOnly)
	}
	errs := h.applyChanges(ctx, r, changes, req.ValidateOnly, apply)
	for i, c := range changes {
		out := kmsg.IncrementalAlterConfigsResponseResource{ResourceType: c.kind, ResourceName: c.name}
		out.ErrorCode, out.ErrorMessage = h.codes.withMessage(errs[i])
		resp.Resources = append(resp.Resources, out)
	}
	return nil
}

func incrementalChanges(req *kmsg.IncrementalAlterConfigsRequest) []resourceChange {
	changes := make([]resourceChange, len(req.Resources))
	for i, q := range req.Resources {
		changes[i] = resourceChange{kind: q.ResourceType, name: q.ResourceName}
		for _, c := range q.Configs {
			changes[i].ops = append(changes[i].ops, topics.ConfigOp{Name: c.Name, Value: c.Value, Op: c.Op})
		}
	}
	return changes
}
