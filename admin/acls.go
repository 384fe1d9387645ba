package admin

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/explain"
	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// ACLFilter selects ACLs. A field that is nil or Any matches every value.
type ACLFilter = kmsg.DeleteACLsRequestFilter

// ACL is one ACL, with its fields spelt as Kafka spells them. It is also the JSON of "gracchus acl list".
type ACL struct {
	Principal    string `json:"principal"`
	Permission   string `json:"permission"` // ALLOW or DENY
	Operation    string `json:"operation"`  // such as READ
	ResourceType string `json:"resourceType"`
	ResourceName string `json:"resourceName"`
	PatternType  string `json:"patternType"` // LITERAL or PREFIXED
	Host         string `json:"host"`

	exact ACLFilter // matches only this ACL
}

// NewACL returns the ACL that has exactly the fields of a filter.
func NewACL(f ACLFilter) ACL {
	return ACL{
		Principal:    text.OrEmpty(f.Principal),
		Permission:   f.PermissionType.String(),
		Operation:    f.Operation.String(),
		Host:         text.OrEmpty(f.Host),
		ResourceType: f.ResourceType.String(),
		ResourceName: text.OrEmpty(f.ResourceName),
		PatternType:  f.ResourcePatternType.String(),
		exact:        f,
	}
}

// Filter returns the filter that matches only this ACL.
func (a ACL) Filter() ACLFilter { return a.exact }

// AllACLs returns all ACLs, sorted.
func AllACLs(ctx context.Context, cl kmsg.Requestor) ([]ACL, error) {
	return FindACLs(ctx, cl, []ACLFilter{{
		ResourceType:        kmsg.ACLResourceTypeAny,
		ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation:           kmsg.ACLOperationAny,
		PermissionType:      kmsg.ACLPermissionTypeAny,
	}})
}

// ACLsOf returns the filter for the ACLs that name a principal.
func ACLsOf(principal string) ACLFilter {
	return ACLFilter{
		ResourceType:        kmsg.ACLResourceTypeAny,
		ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Principal:           &principal,
		Operation:           kmsg.ACLOperationAny,
		PermissionType:      kmsg.ACLPermissionTypeAny,
	}
}

// FindACLs returns the ACLs that one of the filters matches, sorted and each once.
func FindACLs(ctx context.Context, cl kmsg.Requestor, filters []ACLFilter) ([]ACL, error) {
	found := []ACL{}
	for _, f := range filters {
		if err := checkPattern(ctx, cl, f.ResourcePatternType); err != nil {
			return nil, err
		}
		req := kmsg.DescribeACLsRequest{
			ResourceType:        f.ResourceType,
			ResourceName:        f.ResourceName,
			ResourcePatternType: f.ResourcePatternType,
			Principal:           f.Principal,
			Host:                f.Host,
			Operation:           f.Operation,
			PermissionType:      f.PermissionType,
		}
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return nil, err
		}
		if err := explain.Code(resp.ErrorCode, resp.ErrorMessage, "ACLs"); err != nil {
			return nil, err
		}
		count := 0
		for _, r := range resp.Resources {
			count += len(r.ACLs)
		}
		found = slices.Grow(found, count)
		for i := range resp.Resources {
			r := &resp.Resources[i]
			for j := range r.ACLs {
				a := &r.ACLs[j]
				found = append(found, NewACL(ACLFilter{
					ResourceType:        r.ResourceType,
					ResourceName:        &r.ResourceName,
					ResourcePatternType: r.ResourcePatternType,
					Principal:           &a.Principal,
					Host:                &a.Host,
					Operation:           a.Operation,
					PermissionType:      a.PermissionType,
				}))
			}
		}
	}
	slices.SortFunc(found, compareACLs)
	return slices.CompactFunc(found, func(a, b ACL) bool { return compareACLs(a, b) == 0 }), nil
}

func compareACLs(a, b ACL) int {
	return cmp.Or(
		strings.Compare(a.ResourceType, b.ResourceType),
		strings.Compare(a.ResourceName, b.ResourceName),
		strings.Compare(a.PatternType, b.PatternType),
		strings.Compare(a.Principal, b.Principal),
		strings.Compare(a.Permission, b.Permission),
		strings.Compare(a.Operation, b.Operation),
		strings.Compare(a.Host, b.Host),
	)
}

// checkPattern refuses a prefixed pattern if the brokers are older than Kafka 2.0. Those would treat a prefix as a whole name.
func checkPattern(ctx context.Context, cl kmsg.Requestor, pattern kmsg.ACLResourcePatternType) error {
	if pattern != kmsg.ACLResourcePatternTypePrefixed {
		return nil
	}
	const versionWithPrefixes = 1
	supported, err := supports(ctx, cl, kmsg.CreateACLs, versionWithPrefixes)
	if err != nil {
		return err
	}
	if !supported {
		return errors.New("the brokers are older than Kafka 2.0 and have no ACLs for prefixes")
	}
	return nil
}

// CreateACLs adds ACLs. It returns an error for each one that the brokers refuse.
func CreateACLs(ctx context.Context, cl kmsg.Requestor, acls []ACL) error {
	const prefixed = kmsg.ACLResourcePatternTypePrefixed
	if slices.ContainsFunc(acls, func(a ACL) bool { return a.exact.ResourcePatternType == prefixed }) {
		if err := checkPattern(ctx, cl, prefixed); err != nil {
			return err
		}
	}
	req := kmsg.NewPtrCreateACLsRequest()
	for _, a := range acls {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType:        a.exact.ResourceType,
			ResourceName:        a.ResourceName,
			ResourcePatternType: a.exact.ResourcePatternType,
			Principal:           a.Principal,
			Host:                a.Host,
			Operation:           a.exact.Operation,
			PermissionType:      a.exact.PermissionType,
		})
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	// The results are in the order of acls.
	var errs []error
	for i, r := range resp.Results[:min(len(resp.Results), len(acls))] {
		errs = append(errs, explain.Code(r.ErrorCode, r.ErrorMessage, "ACL for %s on %s %s",
			acls[i].Principal, strings.ToLower(acls[i].ResourceType), acls[i].ResourceName))
	}
	return errors.Join(errs...)
}

// DeleteACLs deletes exactly these ACLs.
func DeleteACLs(ctx context.Context, cl kmsg.Requestor, acls []ACL) error {
	req := kmsg.NewPtrDeleteACLsRequest()
	for _, a := range acls {
		req.Filters = append(req.Filters, a.exact)
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	// Return the first error of each filter: its own, or that of an ACL that it has matched.
	return explain.Each(resp.Results, func(r kmsg.DeleteACLsResponseResult) error {
		err := explain.Code(r.ErrorCode, r.ErrorMessage, "ACLs")
		for _, matched := range r.MatchingACLs {
			if err == nil {
				err = explain.Code(matched.ErrorCode, matched.ErrorMessage, "ACL for %s on %s", matched.Principal, matched.ResourceName)
			}
		}
		return err
	})
}

// RemovalBatches splits the ACLs of one principal into the requests that remove them in a safe order. A Deny stays until the
// Allows that it limits are gone, so that the principal never gains a right. The ACLs on the cluster resource are removed last and
// together: if the principal sends these requests itself, it needs those ACLs to remove the others.
func RemovalBatches(acls []ACL, perRequest int) [][]ACL {
	var grants, denials, ofCluster []ACL
	for _, a := range acls {
		b := a.Binding()
		switch {
		case b.Type == acl.Cluster:
			ofCluster = append(ofCluster, a)
		case b.Permission == acl.Deny:
			denials = append(denials, a)
		default:
			grants = append(grants, a)
		}
	}
	batches := slices.Collect(slices.Chunk(grants, perRequest))
	batches = slices.AppendSeq(batches, slices.Chunk(denials, perRequest))
	if len(ofCluster) > 0 {
		batches = append(batches, ofCluster)
	}
	return batches
}
