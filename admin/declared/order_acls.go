package declared

import (
	"slices"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// A "run" changes the cluster's ACLs to those of a file, in several steps. This file orders the steps, so that no client gains or
// loses a permission temporarily. A "grant" is an Allow ACL, and a "denial" a Deny ACL. The "author" is the user who starts the run.
//
// With allow.everyone.if.no.acl.found, a resource without any ACL ("unlisted") is open to everybody, and its first ACL "closes" it.
// A "pattern" is what an ACL applies to: one resource, a prefix of names, or the wildcard. It is "wider" than those that it includes.

// accessState has the facts on which the order of ACLs depends. If it is unknown whether unlisted resources are open, the
// order is safe in both cases.
type accessState struct {
	present          []admin.ACL // the ACLs that the cluster has now
	admin.Authorizer             // its Policy.AllowUnlisted says whether unlisted resources are open
}

// addition is a safe order for adding ACLs. Its fields are the steps, in order. The first three add ACLs, and the last removes some.
//
// Denials come before the grants that they limit. But if unlisted resources are open, the first ACL of a pattern closes its
// resources. Suppose that Alice gets the prefix "a", and Bob the topic "ab". Adding either ACL alone would close "ab" to the other
// user. So the first closing step adds Bob's ACL and a temporary copy of Alice's for "ab". The second closing step adds Alice's ACL
// for the prefix.
//
// In general, the narrowest patterns come first. Each gets all its ACLs at once, together with temporary copies of the new ACLs of
// wider patterns. Thus each resource has its final permissions from the moment that it closes.
type addition struct {
	denials []admin.ACL
	closing [][]admin.ACL // the ACLs that close resources, with the copies, in steps from the narrowest patterns to the widest
	grants  []admin.ACL
	// copiesToRemove has the temporary copies. After an interruption the next run removes them, as it removes every ACL that
	// belongs to a principal of the file but is not in the file.
	copiesToRemove []admin.ACL
}

// orderAddition returns the order in which to add new ACLs, given that those in base exist.
func (s accessState) orderAddition(base, added []admin.ACL) (a addition) {
	patternsWithACLs := patternsOf(base)
	var closers []admin.ACL // the new ACLs whose patterns have resources that are still open
	for _, one := range added {
		switch {
		case s.Policy.AllowUnlisted && !covers(patternsWithACLs, one.Binding().Pattern):
			closers = append(closers, one)
		case isDenial(one):
			a.denials = append(a.denials, one)
		default:
			a.grants = append(a.grants, one)
		}
	}
	patterns, byPattern := groupByPattern(closers)
	for _, pattern := range patterns {
		copies, depth := copyWiderACLs(pattern, byPattern)
		for len(a.closing) <= depth {
			a.closing = append(a.closing, nil)
		}
		a.closing[depth] = append(a.closing[depth], byPattern[pattern]...)
		a.closing[depth] = append(a.closing[depth], copies...)
		a.copiesToRemove = append(a.copiesToRemove, copies...)
	}
	slices.Reverse(a.closing) // a greater depth means a narrower pattern, which must come first
	return a
}

// copyWiderACLs copies the ACLs of all wider patterns in byPattern to pattern, without duplicates. depth is the number of those
// wider patterns.
func copyWiderACLs(pattern acl.Pattern, byPattern map[acl.Pattern][]admin.ACL) (copies []admin.ACL, depth int) {
	for wider := range widerPatterns(pattern) {
		if len(byPattern[wider]) == 0 {
			continue
		}
		narrowed := withPattern(byPattern[wider], pattern)
		alreadyThere := slices.Concat(byPattern[pattern], copies)
		copies = append(copies, withoutACLs(narrowed, alreadyThere)...)
		depth++
	}
	return copies, depth
}

// removal is a safe order for removing ACLs: an addition run backwards. Its fields are the steps, in order. The first adds
// temporary copies, and the other three remove ACLs.
type removal struct {
	copiesToAdd []admin.ACL // the steps in the field opening remove them again
	grants      []admin.ACL
	opening     [][]admin.ACL // the last ACLs of resources, in steps from the widest patterns to the narrowest
	denials     []admin.ACL
}

// orderRemoval returns the order in which to remove old ACLs, so that those in final remain. It computes how the old ACLs would be
// added to final, and reverses that.
func (s accessState) orderRemoval(final, removed []admin.ACL) removal {
	a := s.orderAddition(final, removed)
	slices.Reverse(a.closing)
	return removal{copiesToAdd: a.copiesToRemove, grants: a.grants, opening: a.closing, denials: a.denials}
}

// aclOrder has the steps for the ACLs. They are taken in the order of its fields. The fields are separate so that [Plan.Order] can
// put the changes of topics and queues between them.
//
// The order has this guarantee: whatever is allowed both before and after the run is allowed at every moment, and likewise
// whatever is denied. The steps first add the new ACLs (see [addition]), and then remove the old ones (see [removal]). The state in
// between, with the old and the new ACLs, satisfies the guarantee too.
type aclOrder struct {
	denials   []Step // the new denials, except those in closing
	closing   []Step // the new ACLs that close resources, with temporary copies of wider ACLs
	ownGrants []Step // the grants that the author needs
	rest      []Step // the other grants, then all removals, and last the risky changes of the cluster resource
}

// order returns the steps that add and remove these ACLs. ownGrants are the new grants that the author needs for the rest of the run.
func (s accessState) order(toAdd, toRemove, ownGrants []admin.ACL) aclOrder {
	// The ACLs of the cluster resource decide who may change ACLs. Changes to them that could lock out the author are
	// therefore the last two steps: addLast and removeLast. But if the author needs a new grant on the cluster for the rest of the
	// run, addLast stays empty, and the cluster's new ACLs are added together with all others.
	addEarly := toAdd
	var addLast []admin.ACL
	if s.mayLockOut(toAdd) && !slices.ContainsFunc(ownGrants, isOfCluster) {
		addEarly = lists.WithoutFunc(toAdd, isOfCluster)
		addLast = lists.Filter(toAdd, isOfCluster)
	}
	removeEarly := lists.WithoutFunc(toRemove, isOfCluster)
	removeLast := lists.Filter(toRemove, isOfCluster)

	adding := s.orderAddition(s.present, addEarly)
	final := slices.Concat(withoutACLs(s.present, toRemove), toAdd) // the ACLs after the whole run
	// final already reflects addLast and removeLast. That does not affect removeEarly, which has no ACL of the cluster resource.
	removing := s.orderRemoval(final, removeEarly)

	grantsForAuthor, otherGrants := splitACLs(adding.grants, ownGrants)
	o := aclOrder{
		denials:   withoutEmpty(Step{AddACLs: adding.denials}),
		ownGrants: withoutEmpty(Step{AddACLs: grantsForAuthor}),
	}
	for _, level := range adding.closing {
		o.closing = append(o.closing, Step{AddACLs: level})
	}
	// The addition ends with two steps: add the grants, and remove its copies. The removal begins with two steps: add its copies, and
	// remove the old grants. These four steps are merged into one that adds and one that removes.
	rest := []Step{
		{AddACLs: slices.Concat(otherGrants, removing.copiesToAdd)},
		{RemoveACLs: slices.Concat(removing.grants, adding.copiesToRemove)},
	}
	for _, level := range removing.opening {
		rest = append(rest, Step{RemoveACLs: level})
	}
	rest = append(rest, Step{RemoveACLs: removing.denials}, Step{AddACLs: addLast}, Step{RemoveACLs: removeLast})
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
