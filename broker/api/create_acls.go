package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// createACLs creates ACLs. Every broker serves this request.
func (h *securityHandlers) createACLs(ctx context.Context, r *server.Request, req *kmsg.CreateACLsRequest, resp *kmsg.CreateACLsResponse) error {
	resp.Results = make([]kmsg.CreateACLsResponseResult, len(req.Creations))
	refusal := aclRefusal(r, h.acls)
	var bindings []acl.Binding
	var places []int
	for i := range req.Creations {
		c := &req.Creations[i]
		if c.ResourceType == 0 || c.ResourcePatternType == 0 || c.Operation == 0 || c.PermissionType == 0 {
			return fmt.Errorf("an ACL has an unknown element: %w", kerr.InvalidRequest) // closes the connection, as in Kafka
		}
		b, err := aclBinding(c)
		if refusal != nil {
			err = refusal
		}
		if err != nil {
			resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = h.codes.withMessage(err)
			continue
		}
		bindings, places = append(bindings, b), append(places, i)
	}
	if len(bindings) == 0 {
		return nil
	}
	for i, err := range h.acls.Create(ctx, bindings) {
		out := &resp.Results[places[i]]
		out.ErrorCode, out.ErrorMessage = h.codes.withText(err)
	}
	return nil
}

// aclRefusal returns the error for all elements of a request that changes ACLs, or nil.
func aclRefusal(r *server.Request, acls ACLs) error {
	if !r.AuthorizeCluster(acl.Alter) {
		return withKafkaText(kerr.ClusterAuthorizationFailed)
	}
	if acls == nil {
		return apierror.New(kerr.SecurityDisabled, "No Authorizer is configured.")
	}
	return nil
}

// aclBinding checks an ACL that is to be created.
func aclBinding(c *kmsg.CreateACLsRequestCreation) (acl.Binding, error) {
	refuse := func(text string) (acl.Binding, error) {
		return acl.Binding{}, apierror.New(kerr.InvalidRequest, "%s", text)
	}
	b := acl.Binding{
		Pattern: acl.Pattern{Type: acl.ResourceType(c.ResourceType), Kind: acl.PatternKind(c.ResourcePatternType), Name: c.ResourceName},
		Entry:   acl.Entry{Host: c.Host, Operation: acl.Operation(c.Operation), Permission: acl.Permission(c.PermissionType)},
	}
	switch {
	case b.Type == acl.Cluster && b.Name != acl.ClusterName:
		return refuse("The only valid name for the CLUSTER resource is " + acl.ClusterName)
	case b.Name == "":
		return refuse("Invalid empty resource name")
	case b.Type < acl.Topic || b.Type > acl.User:
		return refuse("The resource type must be one type: a filter cannot be created")
	case b.Kind != acl.Literal && b.Kind != acl.Prefixed:
		return refuse("The pattern type must be LITERAL or PREFIXED")
	case b.Operation < acl.All || b.Operation > acl.DescribeTokens:
		return refuse("The operation must be ALL or one operation")
	case b.Permission != acl.Allow && b.Permission != acl.Deny:
		return refuse("The permission type must be ALLOW or DENY")
	}
	var err error
	b.Principal, err = zkmeta.ParseACLPrincipal(c.Principal)
	if err != nil {
		return refuse(err.Error())
	}
	return b, nil
}
