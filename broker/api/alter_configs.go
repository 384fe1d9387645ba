package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/topics"
)

// alterConfigs replaces the whole configuration of a resource. Newer clients use IncrementalAlterConfigs instead (KIP-339).
func (h *configHandlers) alterConfigs(
	ctx context.Context, r *server.Request, req *kmsg.AlterConfigsRequest, resp *kmsg.AlterConfigsResponse,
) error {
	changes := replacements(req)
	// Some settings make the broker write records to another topic: the dead letter topic of a group, and the routes of a relay
	// topic. deadLetterRights and relayRights check that the sender would be allowed to do that itself.
	apply := func(c *resourceChange) error {
		switch c.kind {
		case kmsg.ConfigResourceTypeBroker:
			forAllBrokers := c.name == ""
			return h.brokers.Alter(ctx, forAllBrokers, c.ops, req.ValidateOnly)
		case kmsg.ConfigResourceTypeGroupConfig:
			return h.groups.Alter(ctx, c.name, c.ops, deadLetterRights{r: r, view: h.view, shares: h.shares}, req.ValidateOnly)
		}
		return h.topics.AlterConfigs(ctx, c.name, c.ops, relayRights(r), req.ValidateOnly)
	}
	errs := h.applyChanges(ctx, r, changes, req.ValidateOnly, apply)
	for i, c := range changes {
		out := kmsg.AlterConfigsResponseResource{ResourceType: c.kind, ResourceName: c.name}
		out.ErrorCode, out.ErrorMessage = h.codes.withMessage(errs[i])
		resp.Resources = append(resp.Resources, out)
	}
	return nil
}

func replacements(req *kmsg.AlterConfigsRequest) []resourceChange {
	changes := make([]resourceChange, len(req.Resources))
	for i, q := range req.Resources {
		changes[i] = resourceChange{kind: q.ResourceType, name: q.ResourceName, replaces: true}
		for _, c := range q.Configs {
			changes[i].ops = append(changes[i].ops, topics.ConfigOp{
				Name:  c.Name,
				Value: c.Value,
				Op:    kmsg.IncrementalAlterConfigOpSet,
			})
		}
	}
	return changes
}
