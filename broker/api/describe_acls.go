package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/broker/server"
	"github.com/gracchus-mq/gracchus/security/acl"
)

func (h *securityHandlers) describeACLs(
	_ context.Context, r *server.Request, req *kmsg.DescribeACLsRequest, resp *kmsg.DescribeACLsResponse,
) error {
	filter, err := aclFilter(
		req.ResourceType, req.ResourcePatternType, req.ResourceName, req.Principal, req.Host, req.Operation, req.PermissionType,
	)
	if err != nil {
		return err
	}
	if refusal := clusterError(r, acl.Describe); refusal != nil {
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		resp.ErrorMessage = stringPtr(errorText(kerr.ClusterAuthorizationFailed.Code))
		return nil
	}
	if h.acls == nil {
		resp.ErrorCode = kerr.SecurityDisabled.Code
		resp.ErrorMessage = stringPtr("No Authorizer is configured on the broker")
		return nil
	}
	resp.ErrorMessage = stringPtr("") // Kafka sends an empty string here if there is no error
	for _, p := range h.acls.Snapshot().Find(&filter) {
		out := kmsg.DescribeACLsResponseResource{
			ResourceType:        kmsg.ACLResourceType(p.Type),
			ResourceName:        p.Name,
			ResourcePatternType: kmsg.ACLResourcePatternType(p.Kind),
		}
		for _, e := range p.Entries {
			// An entry in ZooKeeper can name an operation or a permission that this broker does not know. Such an entry has no
			// effect. Leave it out, because clients cannot read a response with the value UNKNOWN.
			if e.Operation == acl.UnknownOperation || e.Permission == acl.UnknownPermission {
				continue
			}
			out.ACLs = append(out.ACLs, kmsg.DescribeACLsResponseResourceACL{
				Principal:      e.Principal.String(),
				Host:           e.Host,
				Operation:      kmsg.ACLOperation(e.Operation),
				PermissionType: kmsg.ACLPermissionType(e.Permission),
			})
		}
		resp.Resources = append(resp.Resources, out)
	}
	return nil
}

// aclFilter returns the filter of a request. A value UNKNOWN in the filter is an error, which closes the
// connection, as in Kafka.
func aclFilter(
	t kmsg.ACLResourceType, kind kmsg.ACLResourcePatternType, name, principal, host *string,
	op kmsg.ACLOperation, permission kmsg.ACLPermissionType,
) (acl.Filter, error) {
	f := acl.Filter{
		Type:       acl.ResourceType(t),
		Kind:       acl.PatternKind(kind),
		Name:       name,
		Principal:  principal,
		Host:       host,
		Operation:  acl.Operation(op),
		Permission: acl.Permission(permission),
	}
	if hasUnknownElement(t, kind, op, permission) {
		return f, fmt.Errorf("the filter of ACLs has an unknown element: %w", kerr.InvalidRequest)
	}
	return f, nil
}

// hasUnknownElement reports whether one of the values is UNKNOWN, which is 0 in each of these types.
func hasUnknownElement(
	t kmsg.ACLResourceType, kind kmsg.ACLResourcePatternType, op kmsg.ACLOperation, permission kmsg.ACLPermissionType,
) bool {
	return t == 0 || kind == 0 || op == 0 || permission == 0
}
