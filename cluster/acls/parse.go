package acls

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

// Parse converts an ACL of a CreateACLs request. It refuses an ACL that cannot be stored or has a malformed network,
// with kerr.InvalidRequest.
func Parse(c *kmsg.CreateACLsRequestCreation) (acl.Binding, error) {
	refuse := func(text string) (acl.Binding, error) {
		return acl.Binding{}, apierror.New(kerr.InvalidRequest, "%s", text)
	}
	b := acl.Binding{
		Pattern: acl.Pattern{Type: acl.ResourceType(c.ResourceType), Kind: acl.PatternKind(c.ResourcePatternType), Name: c.ResourceName},
		Entry:   acl.Entry{Host: c.Host, Operation: acl.Operation(c.Operation), Permission: acl.Permission(c.PermissionType)},
	}
	// Types and operations have Kafka's numbers. UNKNOWN and ANY come first, and only filters can have ANY. The real types run from
	// Topic to User, and the real operations from All to DescribeTokens.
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
	err := acl.CheckNetwork(b.Host)
	if err != nil {
		return refuse(err.Error())
	}
	b.Principal, err = zkmeta.ParseACLPrincipal(c.Principal)
	if err != nil {
		return refuse(err.Error())
	}
	return b, nil
}
