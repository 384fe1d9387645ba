package declared

import (
	"slices"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// This file finds an order in which a set of ACLs can be added, or removed, so that no client gains or loses a permission temporarily.
// A resource pattern is "wider" than those that it includes: the prefix "a" is wider than the topic "ab".

// addition is a safe order for adding ACLs. Its fields are the steps, in order. The first three add ACLs, and the last removes some.
//
// Denials come before the grants that they limit. That is enough, unless allow.everyone.if.no.acl.found (Policy.AllowUnlisted) is true.
// A resource without ACLs is then open to everybody, and its first ACL "closes" it.
//
// Suppose that Alice gets the prefix "a", and Bob the topic "ab". Adding either ACL alone would close "ab" to the other user. So the
// first closing step adds Bob's ACL and a temporary copy of Alice's for "ab". The second closing step adds Alice's ACL for the prefix.
//
// In general, the narrowest patterns come first. Each gets all its ACLs at once, together with temporary copies of the new ACLs of
// wider patterns. Thus each resource has its final permissions from the moment that it closes.
type addition struct {
	denials []admin.ACL
	closing [][]admin.ACL // the ACLs that close resources, with the copies, in steps from the narrowest patterns to the widest
	grants  []admin.ACL
	// copiesToRemove has the temporary copies. After an interruption, the next "gracchus apply" removes them, because the user's
	// file does not list them for their principals.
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
	// The depth of a pattern is how many of these patterns are wider. Patterns of the same depth share a step.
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
