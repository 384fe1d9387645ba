package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/cluster/acls"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// createACLs creates ACLs. Every broker serves this request, not only the controller.
func (h *securityHandlers) createACLs(
	ctx context.Context, r *server.Request, req *kmsg.CreateACLsRequest, resp *kmsg.CreateACLsResponse,
) error {
	resp.Results = make([]kmsg.CreateACLsResponseResult, len(req.Creations))
	// The response has no error code for the whole request, so a refusal becomes the result of each ACL in the loop. An ACL with the
	// value UNKNOWN closes the connection, even if the request is refused.
	refusal := aclRefusal(r, h.acls)
	var bindings []acl.Binding
	var places []int // for each binding, its index in the response
	for i := range req.Creations {
		c := &req.Creations[i]
		if hasUnknownElement(c.ResourceType, c.ResourcePatternType, c.Operation, c.PermissionType) {
			return fmt.Errorf("an ACL has an unknown element: %w", kerr.InvalidRequest) // closes the connection, as in Kafka
		}
		b, err := acls.Parse(c)
		if refusal != nil {
			err = refusal
		}
		if err != nil {
			resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = h.codes.withMessage(err)
			continue
		}
		bindings = append(bindings, b)
		places = append(places, i)
	}
	if len(bindings) == 0 {
		return nil
	}
	for i, err := range h.acls.Create(ctx, bindings) {
		out := &resp.Results[places[i]]
		out.ErrorCode, out.ErrorMessage = h.codes.withEmptyMessageOnSuccess(err) // as in Kafka, a success has an empty message instead of null
	}
	return nil
}

// aclRefusal returns the error for all elements of a request that changes ACLs, or nil. store is nil if the broker has no authorizer.
func aclRefusal(r *server.Request, store ACLs) error {
	if !r.AuthorizeCluster(acl.Alter) {
		return errorAsInKafka(kerr.ClusterAuthorizationFailed)
	}
	if store == nil {
		return apierror.New(kerr.SecurityDisabled, "No Authorizer is configured.")
	}
	return nil
}
