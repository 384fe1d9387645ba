package cli

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// acl is an ACL in Kafka's words, also of "acl list --json".
type acl struct {
	Principal    string `json:"principal"`
	Permission   string `json:"permission"` // ALLOW or DENY
	Operation    string `json:"operation"`  // such as READ
	ResourceType string `json:"resourceType"`
	ResourceName string `json:"resourceName"`
	PatternType  string `json:"patternType"` // LITERAL or PREFIXED
	Host         string `json:"host"`

	creation kmsg.CreateACLsRequestCreation
}

func newACL(r aclResource, pattern kmsg.ACLResourcePatternType, s subject, operation kmsg.ACLOperation) acl {
	a := acl{
		Principal: s.principal, Permission: s.permission.String(), Operation: operation.String(),
		ResourceType: r.kind.String(), ResourceName: r.name, PatternType: pattern.String(), Host: s.host,
		creation: kmsg.NewCreateACLsRequestCreation(),
	}
	c := &a.creation
	c.ResourceType, c.ResourceName, c.ResourcePatternType = r.kind, r.name, pattern
	c.Principal, c.Host, c.Operation, c.PermissionType = s.principal, s.host, operation, s.permission
	return a
}

// findACLs returns the ACLs that one of the filters matches, each once.
func findACLs(ctx context.Context, cl cluster, filters []aclFilter) ([]acl, error) {
	found := []acl{}
	for _, f := range filters {
		if err := checkPattern(ctx, cl, f.ResourcePatternType); err != nil {
			return nil, err
		}
		req := kmsg.NewPtrDescribeACLsRequest()
		req.ResourceType, req.ResourceName, req.ResourcePatternType = f.ResourceType, f.ResourceName, f.ResourcePatternType
		req.Principal, req.Host, req.Operation, req.PermissionType = f.Principal, f.Host, f.Operation, f.PermissionType
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return nil, err
		}
		if err := explainedCode(resp.ErrorCode, resp.ErrorMessage, "ACLs"); err != nil {
			return nil, err
		}
		for _, r := range resp.Resources {
			for _, a := range r.ACLs {
				found = append(found, newACL(aclResource{r.ResourceType, r.ResourceName}, r.ResourcePatternType, subject{a.Principal, a.Host, a.PermissionType}, a.Operation))
			}
		}
	}
	slices.SortFunc(found, compareACLs)
	return slices.CompactFunc(found, func(a, b acl) bool { return compareACLs(a, b) == 0 }), nil
}

func compareACLs(a, b acl) int {
	return cmp.Or(
		strings.Compare(a.ResourceType, b.ResourceType), strings.Compare(a.ResourceName, b.ResourceName), strings.Compare(a.PatternType, b.PatternType),
		strings.Compare(a.Principal, b.Principal), strings.Compare(a.Permission, b.Permission), strings.Compare(a.Operation, b.Operation), strings.Compare(a.Host, b.Host),
	)
}

// checkPattern refuses prefixes if the brokers are older than Kafka 2.0: they would take them for whole names.
func checkPattern(ctx context.Context, cl cluster, pattern kmsg.ACLResourcePatternType) error {
	if pattern != kmsg.ACLResourcePatternTypePrefixed {
		return nil
	}
	known, err := supports(ctx, cl, kmsg.CreateACLs, 1)
	if err == nil && !known {
		err = errors.New("the brokers are older than Kafka 2.0 and have no ACLs for prefixes")
	}
	return err
}

func createACLs(ctx context.Context, cl cluster, acls []acl) error {
	req := kmsg.NewPtrCreateACLsRequest()
	for _, a := range acls {
		if err := checkPattern(ctx, cl, a.creation.ResourcePatternType); err != nil {
			return err
		}
		req.Creations = append(req.Creations, a.creation)
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	var errs []error
	for i, r := range resp.Results {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil && i < len(acls) {
			errs = append(errs, explained(err, message(r.ErrorMessage), "ACL for %s on %s %s", acls[i].Principal, strings.ToLower(acls[i].ResourceType), acls[i].ResourceName))
		}
	}
	return errors.Join(errs...)
}

// deleteACLs deletes exactly these ACLs.
func deleteACLs(ctx context.Context, cl cluster, acls []acl) error {
	req := kmsg.NewPtrDeleteACLsRequest()
	for _, a := range acls {
		c, f := a.creation, kmsg.NewDeleteACLsRequestFilter()
		f.ResourceType, f.ResourceName, f.ResourcePatternType = c.ResourceType, &c.ResourceName, c.ResourcePatternType
		f.Principal, f.Host, f.Operation, f.PermissionType = &c.Principal, &c.Host, c.Operation, c.PermissionType
		req.Filters = append(req.Filters, f)
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	var errs []error
	for _, r := range resp.Results {
		errs = append(errs, explainedCode(r.ErrorCode, r.ErrorMessage, "ACLs"))
	}
	return errors.Join(errs...)
}
