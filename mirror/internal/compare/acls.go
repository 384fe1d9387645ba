package compare

import (
	"maps"
	"slices"

	"github.com/gracchus-mq/gracchus/internal/text"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// A Binding is one ACL: a resource Pattern with an Entry. The "admins" are this cluster's brokers and operators (see adminsOf),
// who must keep their rights. A resource is "open" if it has no ACL, and allow.everyone.if.no.acl.found therefore lets
// everybody use it.

// ACLPlan has the changes that make this cluster's ACLs equal to the source's.
type ACLPlan struct {
	addDenies, addAllows, removeAllows, removeDenies []acl.Binding

	Restricting map[acl.Binding]bool // is true for the new ACLs that may take rights from the admins; they cause a warning
	Err         error                // why the ACLs will not be equal
}

// ACLStep has changes that can be made in any order.
type ACLStep struct {
	Remove bool
	ACLs   []acl.Binding
}

// Steps returns the changes in a safe order. After each step, a client has only permissions that the old or the new
// ACLs give it. The client also keeps each permission that both an old and a new ACL give it.
func (p *ACLPlan) Steps() []ACLStep {
	all := []ACLStep{
		{ACLs: p.addDenies},
		{ACLs: p.addAllows},
		{ACLs: p.removeAllows, Remove: true},
		{ACLs: p.removeDenies, Remove: true},
	}
	return slices.DeleteFunc(all, func(s ACLStep) bool { return len(s.ACLs) == 0 })
}

// aclPlanner builds an ACLPlan from the ACLs of the source (there) and of this cluster (here).
type aclPlanner struct {
	*ACLPlan
	there    source.ACLs
	here     *acl.Snapshot
	aclsHere map[acl.Binding]bool // here, as a set
	admins   map[string]bool
	// lacksDeny says that a Deny of the source cannot be copied. Adding an Allow or removing a Deny could then allow more than the
	// source does.
	lacksDeny bool
	// entriesAfter has the ACLs as they will be after the changes. A pattern that loses all its entries stays in
	// the map with a nil slice, because a pattern that is left out would keep its old entries.
	entriesAfter map[acl.Pattern][]acl.Entry
}

// ACLs compares the source's ACLs (there) with this cluster's (here), and returns the changes. there.Usable has the ACLs that can
// be copied, and there.Unusable those that this cluster cannot store or enforce.
func ACLs(there source.ACLs, here *acl.Snapshot) *ACLPlan {
	aclsHere := bindings(here)
	p := aclPlanner{
		ACLPlan:      &ACLPlan{Restricting: map[acl.Binding]bool{}},
		there:        there,
		here:         here,
		aclsHere:     aclsHere,
		admins:       adminsOf(aclsHere),
		lacksDeny:    hasUnusableDeny(there),
		entriesAfter: map[acl.Pattern][]acl.Entry{},
	}
	p.planRemovals()
	// So far the plan has only removals. As a precaution, drop them if the source lists no ACLs at all.
	if len(there.Usable)+len(there.Unusable) == 0 && len(p.Steps()) > 0 {
		return &ACLPlan{Err: conflict("the source lists no ACLs, so those here stay; if that is right, remove them with gracchus acl remove")}
	}
	p.planAdditions()
	if p.lacksDeny { // if a Deny cannot be copied, all Denies here stay
		p.removeDenies = nil
	}
	if len(there.Unusable) > 0 {
		p.Err = conflict("this cluster cannot store or enforce %s; replace that at the source, or run gracchus mirror create without --acls",
			text.List(slices.Sorted(maps.Keys(there.Unusable)), listedACLs))
	}
	if len(p.Steps()) > 0 {
		// Drop the removals that would leave a resource open. entriesAfter lacks the Denies that stay because of lacksDeny, so this may
		// keep more ACLs than it has to.
		p.keepClosed(here.With(p.entriesAfter))
	}
	return p.ACLPlan
}

func (p *aclPlanner) planRemovals() {
	for b := range p.aclsHere {
		entries := p.entriesAfter[b.Pattern]
		isMirroredType := source.CopiesACLs(b.Type) // topics, groups and transactional ids
		allowsAdmin := b.Permission == acl.Allow && p.admins[clientOf(b)]
		switch {
		case !isMirroredType, p.there.Usable[b], allowsAdmin:
			// The ACL stays: the mirror does not manage its type, the source has it too, or an admin needs it.
			entries = append(entries, b.Entry)
		case b.Permission == acl.Allow:
			p.removeAllows = append(p.removeAllows, b)
		default:
			p.removeDenies = append(p.removeDenies, b)
		}
		p.entriesAfter[b.Pattern] = entries
	}
}

func (p *aclPlanner) planAdditions() {
	for b := range p.there.Usable {
		switch {
		case p.aclsHere[b]:
			continue // this cluster has it already
		case b.Permission == acl.Allow && p.lacksDeny:
			continue // the missing Deny may have limited this Allow
		case b.Permission == acl.Allow:
			p.addAllows = append(p.addAllows, b)
		default:
			p.addDenies = append(p.addDenies, b)
		}
		p.entriesAfter[b.Pattern] = append(p.entriesAfter[b.Pattern], b.Entry)
		deniesAdmins := b.Permission == acl.Deny && (b.Principal == acl.Everyone || p.admins[clientOf(b)])
		closesResource := p.here.IsOpen(b.Pattern) // the first ACL of an open resource locks out all other clients
		p.Restricting[b] = closesResource || deniesAdmins
	}
}

// hasUnusableDeny reports whether an ACL that cannot be copied is something other than an Allow.
func hasUnusableDeny(acls source.ACLs) bool {
	// Unusable maps the description of an ACL to whether that ACL may deny access.
	for _, mayDeny := range acls.Unusable {
		if mayDeny {
			return true
		}
	}
	return false
}

// keepClosed drops the removals that would leave a resource without ACLs, and so open it to everybody. The source may be
// configured to deny all access to such a resource. The parameter after has the ACLs as the plan would leave them.
func (p *ACLPlan) keepClosed(after *acl.Snapshot) {
	var kept []string
	opens := func(b acl.Binding) bool { return after.IsOpen(b.Pattern) }
	for _, b := range slices.Concat(p.removeAllows, p.removeDenies) {
		if opens(b) {
			kept = append(kept, b.String())
		}
	}
	slices.Sort(kept)
	if len(kept) > 0 {
		p.removeAllows = slices.DeleteFunc(p.removeAllows, opens)
		p.removeDenies = nil // keep all Denies, because any of them may limit an Allow that now stays
		if p.Err == nil {
			p.Err = conflict("only this cluster has %s, but allow.everyone.if.no.acl.found would let everybody in without it; "+
				"if that is right, use gracchus acl remove", text.List(kept, listedACLs))
		}
	}
}

const listedACLs = 3 // how many ACLs an error names

func conflict(format string, args ...any) error {
	return source.Stop(mirrorstatus.Conflict, format, args...)
}

func bindings(s *acl.Snapshot) map[acl.Binding]bool {
	all := map[acl.Binding]bool{}
	for _, p := range s.Find(&acl.Filter{Type: acl.AnyType, Kind: acl.AnyKind, Operation: acl.AnyOperation, Permission: acl.AnyPermission}) {
		for _, e := range p.Entries {
			all[acl.Binding{Pattern: p.Pattern, Entry: e}] = true
		}
	}
	return all
}

// adminsOf returns the clients that may alter the cluster or act as brokers. The source has no ACLs for this cluster's brokers and
// operators, so the mirror never removes their Allow ACLs.
//
// A client is named by its principal. If an ACL is for all users, the client is named by the ACL's host instead (see clientOf).
func adminsOf(all map[acl.Binding]bool) map[string]bool {
	admins := map[string]bool{}
	for b := range all {
		allowsOnCluster := b.Type == acl.Cluster && b.Permission == acl.Allow
		if allowsOnCluster && acl.SetOf(b.Operation)&acl.SetOf(acl.Alter, acl.ClusterAction) != 0 { // the sets are bit masks
			admins[clientOf(b)] = true
		}
	}
	// An ACL for all users on any host has added the host acl.Any. If that counted as an admin, an Allow for everybody could never
	// be removed.
	delete(admins, acl.Any)
	return admins
}

// clientOf returns whom an ACL is for: its principal, or its host if it is for all users. For all users on all hosts, that is acl.Any.
func clientOf(b acl.Binding) string {
	switch {
	case b.Principal != acl.Everyone:
		return b.Principal.String()
	case acl.IsWholeFamily(b.Host):
		return acl.Any
	}
	return b.Host
}
