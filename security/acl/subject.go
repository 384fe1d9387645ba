package acl

import "github.com/gracchus-mq/gracchus/protocol"

// Subject is a client together with one Snapshot. Its methods decide what the client may do. If two Subjects are equal, the same
// decisions apply to them. The zero Subject is allowed nothing. Any goroutine may use a Subject.
//
// A denial wins over a permission. Some operations imply others: for example, Read implies Describe.
type Subject struct {
	snapshot     *Snapshot
	principal    protocol.Principal
	host         string
	unrestricted bool
}

// Unrestricted may do everything. It stands for every client if there is no authorizer, and for the
// broker itself.
var Unrestricted = Subject{unrestricted: true}

// Subject returns the client with this principal and host. host must be spelled as [Host] returns it. A super user is unrestricted.
//
// For reports, host can also be Any or a network. It then stands for those of its clients that no narrower ACL names.
func (s *Snapshot) Subject(principal protocol.Principal, host string) Subject {
	return Subject{snapshot: s, principal: principal, host: host, unrestricted: s.supers[principal]}
}

// Unrestricted reports whether the subject may do everything.
func (s Subject) Unrestricted() bool { return s.unrestricted }

// Version identifies a Snapshot without keeping it in memory. Versions can be compared with ==.
type Version struct{ id *identity }

// Version returns the version of the ACLs that apply to the subject. It is zero if none do.
func (s Subject) Version() Version {
	if s.unrestricted || s.snapshot == nil {
		return Version{}
	}
	return Version{s.snapshot.id}
}

// Allowed returns the operations that the subject may do with a resource. If the resource has no ACL at all, and the policy
// AllowUnlisted is set, these are all operations.
func (s Subject) Allowed(t ResourceType, name string) Operations {
	allowed, isUnlisted := s.evaluate(t, name)
	if isUnlisted && s.snapshot.policy.AllowUnlisted {
		return allOperations
	}
	return allowed
}

// ExplicitlyAllowed returns the operations that an ACL allows, or all operations for a super user. Unlike Allowed, it ignores
// [Policy.AllowUnlisted].
func (s Subject) ExplicitlyAllowed(t ResourceType, name string) Operations {
	allowed, _ := s.evaluate(t, name)
	return allowed
}

// evaluate returns the operations that the ACLs allow. isUnlisted is true if it has searched the ACLs, and the resource has none
// for any principal. It does not search them for an unrestricted subject or the zero Subject.
func (s Subject) evaluate(t ResourceType, name string) (allowed Operations, isUnlisted bool) {
	if s.unrestricted {
		return allOperations, false
	}
	if s.snapshot == nil {
		return 0, false
	}
	var e effect
	hasACL := false
	s.snapshot.matching(t, name, func(r *rules) {
		hasACL = true
		e.add(r.effectOn(s.principal, s.host))
	})
	return e.allowed.implied() &^ e.denied, !hasACL
}

// AllowsSome reports whether there could be a resource of the type with which the subject may do
// the operation. Except for an unrestricted subject or with AllowUnlisted, that needs a pattern that allows the operation, and that
// no denial covers completely. As in Kafka, the ACL must allow this very operation, or All: here, Read does not imply Describe.
func (s Subject) AllowsSome(o Operation, t ResourceType) bool {
	if s.unrestricted {
		return true
	}
	if s.snapshot == nil || s.denies(o, Pattern{Type: t, Kind: Literal, Name: Any}) {
		return false
	}
	if s.snapshot.policy.AllowUnlisted {
		return true // the subject may do everything with a resource that has no ACL
	}
	return s.hasPattern(t, func(p Pattern) bool { return s.effectOf(p).allowed.Has(o) && !s.covered(o, p) })
}

// AllowsAll reports whether the subject may do the operation with every resource of a type, existing
// or not. It returns true for an unrestricted subject. For any other, an ACL for all resources must allow the operation, and
// no ACL may deny it for any resource.
func (s Subject) AllowsAll(o Operation, t ResourceType) bool {
	if s.unrestricted {
		return true
	}
	if s.snapshot == nil || !s.effectOf(Pattern{Type: t, Kind: Literal, Name: Any}).allowed.implied().Has(o) {
		return false
	}
	return !s.hasPattern(t, func(p Pattern) bool { return s.denies(o, p) })
}

// hasPattern reports whether accept is true for any pattern of the type t. It tries only the patterns that have an ACL for the
// subject's principal or for all principals.
func (s Subject) hasPattern(t ResourceType, accept func(Pattern) bool) bool {
	for p := range s.snapshot.patternsFor(s.principal, t) {
		if accept(p) {
			return true
		}
	}
	return false
}

// covered reports whether the operation is denied for all resources of a pattern.
func (s Subject) covered(o Operation, p Pattern) bool {
	if p.Kind == Literal {
		if p.Name == Any {
			return false // AllowsSome has already checked that no ACL denies it for all resources
		}
		if s.denies(o, p) {
			return true
		}
	}
	// A denial for any prefix of p's name covers p. Try only the lengths of prefix that occur in some ACL.
	for _, prefix := range s.snapshot.prefixes[p.Type] {
		if prefix.length <= len(p.Name) && s.denies(o, Pattern{Type: p.Type, Kind: Prefixed, Name: p.Name[:prefix.length]}) {
			return true
		}
	}
	return false
}

func (s Subject) denies(o Operation, p Pattern) bool { return s.effectOf(p).denied.Has(o) }

func (s Subject) effectOf(p Pattern) effect {
	if r := s.snapshot.rules.get(p); r != nil {
		return r.effectOn(s.principal, s.host)
	}
	return effect{}
}
