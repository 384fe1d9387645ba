package acl

import "strings"

// Filter selects ACLs. A field matches everything if it is nil, or is AnyType, AnyKind, AnyOperation or AnyPermission.
type Filter struct {
	Type       ResourceType
	Kind       PatternKind
	Name       *string
	Principal  *string // such as "User:alice"
	Host       *string
	Operation  Operation
	Permission Permission
}

// MatchesPattern reports whether the filter matches the resource pattern of an ACL. Usually the names must be equal. But a
// filter of the kind Match names a resource, and matches all patterns that apply to that resource. For "orders", these
// include the literal "orders", the prefix "ord" and the wildcard "*".
func (f *Filter) MatchesPattern(p Pattern) bool {
	if f.Type != AnyType && f.Type != p.Type {
		return false
	}
	sameName := f.Name == nil || *f.Name == p.Name
	if f.Kind == Match {
		return sameName || p.appliesToOtherName(*f.Name)
	}
	sameKind := f.Kind == AnyKind || f.Kind == p.Kind
	return sameKind && sameName
}

func (p Pattern) appliesToOtherName(name string) bool {
	if p.Kind == Prefixed {
		return strings.HasPrefix(name, p.Name)
	}
	return p.Name == Any
}

// MatchesEntry reports whether the filter matches the entry of an ACL. The caller checks the pattern with MatchesPattern.
func (f *Filter) MatchesEntry(e *Entry) bool {
	return (f.Principal == nil || *f.Principal == e.Principal.String()) &&
		(f.Host == nil || *f.Host == e.Host) &&
		(f.Operation == AnyOperation || f.Operation == e.Operation) &&
		(f.Permission == AnyPermission || f.Permission == e.Permission)
}

// Named returns the one or two patterns that the filter can match, so that the caller can look them up instead of searching
// all patterns. It returns nil if the filter can match more: if it has no type or no name, or has the kind Match.
func (f *Filter) Named() []Pattern {
	if f.Type == AnyType || f.Name == nil || f.Kind == Match {
		return nil
	}
	if f.Kind != AnyKind {
		return []Pattern{{f.Type, f.Kind, *f.Name}}
	}
	return []Pattern{{f.Type, Literal, *f.Name}, {f.Type, Prefixed, *f.Name}}
}
