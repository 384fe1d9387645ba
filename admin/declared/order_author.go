package declared

import (
	"slices"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file makes sure that the author has the permissions for each step of the plan. The plan's own ACLs may give these
// permissions, or take them away.
//
// If HasPolicyAndAuthor is true, the brokers have reported the authorizer's settings (the "policy"), and who the author is.

// OwnGrants returns the new grants that give the author a right which the plan needs. Call it only if the brokers have
// refused a change for lack of a right. These grants are then added before the other changes.
func (p *Plan) OwnGrants() []admin.ACL {
	s := p.access()
	presentRights := s.authorWith(s.present)
	_, grants := groupByPattern(lists.Filter(p.AddACLs, isGrant))
	isOwnGrant := map[acl.Binding]bool{}
	for _, r := range p.neededRights() {
		if s.HasPolicyAndAuthor && presentRights.Allowed(r.resource.Type, r.resource.Name).Has(r.operation) {
			continue // the author has this right already
		}
		// A grant may name the resource itself, a prefix of its name, or the wildcard.
		for _, pattern := range append(slices.Collect(widerPatterns(r.resource)), r.resource) {
			for _, a := range grants[pattern] {
				b := a.Binding()
				if s.mayAddFirst(a, r) && acl.SetOf(b.Operation).Has(r.operation) {
					isOwnGrant[b] = true
				}
			}
		}
	}
	return lists.Filter(p.AddACLs, func(a admin.ACL) bool { return isOwnGrant[a.Binding()] })
}

// mayAddFirst reports whether a grant of the right r may be added before the other changes. That is meant only for grants to the author.
func (s accessState) mayAddFirst(grant admin.ACL, r right) bool {
	if grant.Binding().Principal == acl.Everyone || grant.Principal == s.Author.Principal {
		return true
	}
	if s.HasPolicyAndAuthor { // the author is known, so the grant is for somebody else
		return false
	}
	// The author is unknown, so the grant may be for an application, which could then create a topic before the plan does.
	// Only the Read for a share group's start offsets is safe to add first.
	return r.isForStartOffsets
}

// removesRights reports whether the author would lose one of the given rights through the ACLs that the steps add. A Deny ACL can
// cause that, and so can the first ACL of a resource that was open to all.
func (s accessState) removesRights(steps []Step, rights []right) bool {
	if !s.HasPolicyAndAuthor || len(steps) == 0 || len(rights) == 0 {
		return false
	}
	all := slices.Clone(s.present)
	for _, step := range steps {
		all = append(all, step.AddACLs...)
	}
	before := s.authorWith(s.present)
	after := s.authorWith(all)
	return slices.ContainsFunc(rights, func(r right) bool {
		// The author also describes the resource, to check that the brokers show the change.
		needed := acl.SetOf(r.operation, acl.Describe, acl.DescribeConfigs)
		lost := before.Allowed(r.resource.Type, r.resource.Name) &^ after.Allowed(r.resource.Type, r.resource.Name)
		return lost&needed != 0
	})
}

// authorWith returns the rights of the author under these ACLs.
func (s accessState) authorWith(acls []admin.ACL) acl.Subject {
	principal, _ := protocol.ParsePrincipal(s.Author.Principal) // an unknown author matches only User:*
	return admin.ACLSnapshot(s.Policy, acls).Subject(principal, s.Author.Host)
}
