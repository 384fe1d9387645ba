package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// deleteACLs deletes the ACLs that filters match, and returns them. Every broker serves
// this request.
func (h *securityHandlers) deleteACLs(
	ctx context.Context, r *server.Request, req *kmsg.DeleteACLsRequest, resp *kmsg.DeleteACLsResponse,
) error {
	filters := make([]acl.Filter, len(req.Filters))
	for i := range req.Filters {
		q := &req.Filters[i]
		var err error
		filters[i], err = aclFilter(q.ResourceType, q.ResourcePatternType, q.ResourceName, q.Principal, q.Host, q.Operation, q.PermissionType)
		if err != nil {
			return err // a filter with the value UNKNOWN closes the connection, as in Kafka
		}
	}
	resp.Results = make([]kmsg.DeleteACLsResponseResult, len(filters))
	failure := aclRefusal(r, h.acls)
	if failure == nil {
		deleted, err := h.acls.Delete(ctx, filters) // deleted has the matching ACLs of each filter
		for i := range deleted {
			for _, d := range deleted[i] {
				resp.Results[i].MatchingACLs = append(resp.Results[i].MatchingACLs, h.matchingACL(&d.Binding, d.Err))
			}
		}
		failure = err
	}
	if failure != nil { // the response has no error code of its own, so each filter gets the error
		for i := range resp.Results {
			resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = h.codes.withMessage(failure)
		}
	}
	return nil
}

func (h *securityHandlers) matchingACL(b *acl.Binding, err error) kmsg.DeleteACLsResponseResultMatchingACL {
	out := kmsg.DeleteACLsResponseResultMatchingACL{
		ResourceType:        kmsg.ACLResourceType(b.Type),
		ResourceName:        b.Name,
		ResourcePatternType: kmsg.ACLResourcePatternType(b.Kind),
		Principal:           b.Principal.String(),
		Host:                b.Host,
		Operation:           kmsg.ACLOperation(b.Operation),
		PermissionType:      kmsg.ACLPermissionType(b.Permission),
	}
	out.ErrorCode, out.ErrorMessage = h.codes.withMessage(err)
	return out
}
