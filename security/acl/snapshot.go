package acl

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/gracchus-mq/gracchus/security"
)

// Snapshot is an immutable state of all ACLs.
type Snapshot struct {
	id     *identity
	policy Policy
	supers map[security.Principal]bool
	rules  map[Pattern]*rules // every pattern that has ACLs
	// prefixes has the lengths of the prefixes of each type, each once. A name is looked up with
	// each of these lengths.
	prefixes map[ResourceType][]int
	// listed returns the patterns whose ACLs name a principal. Only [Subject.AllowsSome] needs it.
	listed func() map[security.Principal][]Pattern
}

// identity tells snapshots apart, without their memory.
type identity struct{ _ byte }

// NewSnapshot returns a snapshot without ACLs.
func NewSnapshot(policy Policy) *Snapshot {
	s := &Snapshot{id: new(identity), policy: policy, supers: make(map[security.Principal]bool, len(policy.SuperUsers))}
	for _, p := range policy.SuperUsers {
		s.supers[p] = true
	}
	return s.With(nil)
}

// With returns a snapshot in which the ACLs of some patterns are replaced. A pattern without ACLs
// is removed.
func (s *Snapshot) With(changed map[Pattern][]Entry) *Snapshot {
	next := &Snapshot{id: new(identity), policy: s.policy, supers: s.supers, rules: maps.Clone(s.rules), prefixes: map[ResourceType][]int{}}
	if next.rules == nil {
		next.rules = make(map[Pattern]*rules, len(changed))
	}
	for p, entries := range changed {
		if len(entries) == 0 {
			delete(next.rules, p)
		} else {
			next.rules[p] = newRules(entries)
		}
	}
	for p := range next.rules {
		if lengths := next.prefixes[p.Type]; p.Kind == Prefixed && !slices.Contains(lengths, len(p.Name)) {
			next.prefixes[p.Type] = append(lengths, len(p.Name))
		}
	}
	next.listed = sync.OnceValue(next.list)
	return next
}

func (s *Snapshot) list() map[security.Principal][]Pattern {
	listed := map[security.Principal][]Pattern{}
	for p, r := range s.rules {
		for i := range r.entries {
			principal := r.entries[i].Principal
			if its := listed[principal]; len(its) == 0 || its[len(its)-1] != p { // each pattern once
				listed[principal] = append(its, p)
			}
		}
	}
	return listed
}

// matching calls do with the rules of each pattern that a resource belongs to.
func (s *Snapshot) matching(t ResourceType, name string, do func(*rules)) {
	if r := s.rules[Pattern{t, Literal, name}]; r != nil {
		do(r)
	}
	if r := s.rules[Pattern{t, Literal, Any}]; r != nil {
		do(r)
	}
	for _, length := range s.prefixes[t] {
		if length <= len(name) {
			if r := s.rules[Pattern{t, Prefixed, name[:length]}]; r != nil {
				do(r)
			}
		}
	}
}

// PatternEntries has the ACLs of one pattern.
type PatternEntries struct {
	Pattern
	Entries []Entry
}

// Find returns the ACLs that a filter matches, in the order of their patterns.
func (s *Snapshot) Find(f *Filter) []PatternEntries {
	var found []PatternEntries
	for p, r := range s.rules {
		if !f.MatchesPattern(p) {
			continue
		}
		var entries []Entry
		for i := range r.entries {
			if f.MatchesEntry(&r.entries[i]) {
				entries = append(entries, r.entries[i])
			}
		}
		if len(entries) > 0 {
			found = append(found, PatternEntries{p, entries})
		}
	}
	slices.SortFunc(found, func(a, b PatternEntries) int { return a.compare(b.Pattern) })
	return found
}

// Patterns returns the patterns with ACLs that a filter matches, in a fixed order.
func (s *Snapshot) Patterns(f *Filter) []Pattern {
	var found []Pattern
	for p := range s.rules {
		if f.MatchesPattern(p) {
			found = append(found, p)
		}
	}
	slices.SortFunc(found, Pattern.compare)
	return found
}

func (p Pattern) compare(o Pattern) int {
	return cmp.Or(cmp.Compare(p.Type, o.Type), cmp.Compare(p.Kind, o.Kind), strings.Compare(p.Name, o.Name))
}
