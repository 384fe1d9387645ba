package declared

import (
	"slices"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// A run of "gracchus apply" changes the cluster's ACLs in several steps. Their order has this guarantee: whatever is allowed both before
// and after the run is allowed at every moment, and likewise whatever is denied.
//
//  1. Add the new denials.
//  2. Close resources: give those that have no ACL all their new ACLs at once.
//  3. Add the grants that the author needs for the run.
//  4. Add the other grants.
//  5. Remove the old grants.
//  6. Open resources: take all ACLs at once from those that keep none.
//  7. Remove the old denials.
//  8. Make the changes that could lock out the author. They concern the cluster resource, whose ACLs decide who may change ACLs.
//
// Steps 2 and 6 exist only with allow.everyone.if.no.acl.found, which opens a resource without ACLs to everybody. Both need temporary
// copies of some ACLs; [addition] explains why.

// accessState has the facts on which the order of ACLs depends.
type accessState struct {
	present          []admin.ACL // the ACLs that the cluster has now
	admin.Authorizer             // its Policy.AllowUnlisted is true if resources without ACLs are open, or may be
}

// aclOrder has the steps for the ACLs. The fields are separate so that [Plan.Order] can put other changes between them.
type aclOrder struct {
	denials   []Step // step 1
	closing   []Step // step 2
	ownGrants []Step // step 3
	rest      []Step // steps 4 to 8
}

// order returns the steps that add and remove these ACLs. ownGrants are the new grants that the author needs for the rest of the run.
func (s accessState) order(toAdd, toRemove, ownGrants []admin.ACL) aclOrder {
	finalACLs := slices.Concat(withoutACLs(s.present, toRemove), toAdd)

	// Set aside the changes of the cluster resource for step 8. Its new ACLs cannot wait if the author needs one of them.
	var addToCluster []admin.ACL
	if s.mayLockOut(toAdd) && !slices.ContainsFunc(ownGrants, isOfCluster) {
		addToCluster = lists.Filter(toAdd, isOfCluster)
		toAdd = lists.WithoutFunc(toAdd, isOfCluster)
	}
	removeFromCluster := lists.Filter(toRemove, isOfCluster)
	toRemove = lists.WithoutFunc(toRemove, isOfCluster)

	adding := s.orderAddition(s.present, toAdd)
	removing := s.orderRemoval(finalACLs, toRemove)
	grantsForAuthor, otherGrants := splitACLs(adding.grants, ownGrants)

	// Steps 1 to 3.
	var o aclOrder
	o.denials = withoutEmpty(Step{AddACLs: adding.denials})
	for _, acls := range adding.closing {
		o.closing = append(o.closing, Step{AddACLs: acls})
	}
	o.ownGrants = withoutEmpty(Step{AddACLs: grantsForAuthor})

	// Steps 4 and 5 also add the temporary copies for step 6, and remove those from step 2. That changes no permission, because the
	// originals of all copies exist at this point.
	rest := []Step{
		{AddACLs: slices.Concat(otherGrants, removing.copiesToAdd)},
		{RemoveACLs: slices.Concat(removing.grants, adding.copiesToRemove)},
	}
	// Steps 6 to 8.
	for _, acls := range removing.opening {
		rest = append(rest, Step{RemoveACLs: acls})
	}
	rest = append(rest, Step{RemoveACLs: removing.denials})
	rest = append(rest, Step{AddACLs: addToCluster}, Step{RemoveACLs: removeFromCluster})
	o.rest = withoutEmpty(rest...)
	return o
}

// mayLockOut reports whether new ACLs can take away the right to change or list ACLs. They can if the cluster resource is still
// open, or if they deny ALTER or DESCRIBE on it.
func (s accessState) mayLockOut(add []admin.ACL) bool {
	if s.Policy.AllowUnlisted && !slices.ContainsFunc(s.present, isOfCluster) {
		return true
	}
	return slices.ContainsFunc(add, func(a admin.ACL) bool {
		return isOfCluster(a) && isDenial(a) && acl.SetOf(a.Binding().Operation)&acl.SetOf(acl.Alter, acl.Describe) != 0
	})
}

// mustAwaitPresentACLs reports whether the first step must wait until all brokers have the present ACLs. An interrupted run may
// have written them a moment ago, and the first step may be safe only once they are in effect.
func (s accessState) mustAwaitPresentACLs(first Step) bool {
	switch {
	case len(first.RemoveACLs) > 0: // a removal must follow the additions
		return true
	case len(first.AddACLs) == 0: // the step changes no ACL
		return false
	case s.Policy.AllowUnlisted: // any present ACL may be from a closing step that must come first
		return len(s.present) > 0
	}
	// A grant must follow the denials that limit it.
	return slices.ContainsFunc(first.AddACLs, isGrant) && slices.ContainsFunc(s.present, isDenial)
}
