package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/dynconfig"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// alterClientQuotas changes the quotas of users, client ids and addresses. Before it responds, it waits up to a second
// until this broker has applied the changes.
func (h *configHandlers) alterClientQuotas(
	ctx context.Context, r *server.Request, req *kmsg.AlterClientQuotasRequest, resp *kmsg.AlterClientQuotasResponse,
) error {
	allowed := r.AuthorizeCluster(acl.AlterConfigs)
	for i := range req.Entries {
		q := &req.Entries[i]
		out := kmsg.NewAlterClientQuotasResponseEntry()
		for _, e := range q.Entity {
			out.Entity = append(out.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: e.Type, Name: e.Name})
		}
		if allowed {
			out.ErrorCode, out.ErrorMessage = h.codes.withMessage(h.alterQuotas(ctx, q, req.ValidateOnly))
		} else {
			out.ErrorCode = kerr.ClusterAuthorizationFailed.Code
			out.ErrorMessage = stringPtr(errorText(out.ErrorCode))
		}
		resp.Entries = append(resp.Entries, out)
	}
	succeeded := func(e kmsg.AlterClientQuotasResponseEntry) bool { return e.ErrorCode == 0 }
	if !req.ValidateOnly && slices.ContainsFunc(resp.Entries, succeeded) {
		h.catchUp(ctx)
	}
	return nil
}

func (h *configHandlers) alterQuotas(ctx context.Context, q *kmsg.AlterClientQuotasRequestEntry, validateOnly bool) error {
	parts, err := quotaEntityParts(q)
	if err != nil {
		return err
	}
	ops := make([]dynconfig.QuotaOp, len(q.Ops))
	for i, op := range q.Ops {
		ops[i] = dynconfig.QuotaOp{QuotaValue: dynconfig.QuotaValue{Name: op.Key, Value: op.Value}, Remove: op.Remove}
	}
	return h.quotas.Alter(ctx, parts, ops, validateOnly)
}

// quotaEntityParts returns the entity of a change. An entity can have several parts, such as a user and a client id.
// A part without a name stands for the default.
func quotaEntityParts(q *kmsg.AlterClientQuotasRequestEntry) ([]zkmeta.EntityPart, error) {
	var parts []zkmeta.EntityPart
	for _, e := range q.Entity {
		kind, known := quotaEntityTypes[e.Type]
		if !known {
			return nil, invalidRequest("Unhandled client quota entity type: %s", e.Type)
		}
		if e.Name != nil && *e.Name == "" {
			return nil, invalidRequest("Empty %s not supported", e.Type)
		}
		part := zkmeta.EntityPart{Type: kind, Default: e.Name == nil}
		part.Name = text.OrEmpty(e.Name)
		// If the request names an entity type twice, the last name counts, as in Kafka.
		parts = slices.DeleteFunc(parts, func(p zkmeta.EntityPart) bool { return p.Type == kind })
		if kind == zkmeta.UserEntities {
			parts = slices.Insert(parts, 0, part) // in the path of the znode, the user comes before the client id
		} else {
			parts = append(parts, part)
		}
	}
	return parts, nil
}
