package admin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// Binding converts the ACL to the type that the brokers' authorizer uses. a.exact has the ACL's fields as the protocol's numbers, which
// the authorizer uses too.
func (a ACL) Binding() acl.Binding {
	return acl.Binding{
		Pattern: acl.Pattern{
			Type: acl.ResourceType(a.exact.ResourceType),
			Kind: acl.PatternKind(a.exact.ResourcePatternType),
			Name: a.ResourceName,
		},
		Entry: acl.Entry{
			Principal:  principalOf(a.Principal),
			Host:       a.Host,
			Operation:  acl.Operation(a.exact.Operation),
			Permission: acl.Permission(a.exact.PermissionType),
		},
	}
}

// ACLSnapshot returns a local copy of the authorizer's state. It allows and denies the same operations as a broker that has
// these ACLs. policy has the authorizer's settings, such as the super users.
func ACLSnapshot(policy acl.Policy, acls []ACL) *acl.Snapshot {
	entries := map[acl.Pattern][]acl.Entry{}
	for _, a := range acls {
		b := a.Binding()
		entries[b.Pattern] = append(entries[b.Pattern], b.Entry)
	}
	return acl.NewSnapshot(policy).With(entries)
}

// ClusterOperations asks which operations the client may do on the cluster. The result is empty if the client lacks Describe
// on it.
func ClusterOperations(ctx context.Context, cl kmsg.Requestor) (acl.Operations, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return 0, err
	}
	return acl.Operations(resp.ClusterAuthorizedOperations), explain.Code(resp.ErrorCode, resp.ErrorMessage, "the cluster")
}
