package acl

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
)

// Snapshot is an immutable state of all ACLs. A trie is an immutable map: trie.with and trie.without return a changed copy that
// shares most of its memory.
type Snapshot struct {
	id     *identity // differs for each snapshot, so that a cache of authorization results can notice a change of the ACLs
	policy Policy
	supers map[protocol.Principal]bool // the super users
	rules  trie[Pattern, *rules]
	// prefixes has the distinct lengths of the prefixed patterns of each resource type. With the lengths 3 and 6, the
	// prefixed patterns that match "orders.eu" are found with two lookups in rules: "ord" and "orders".
	prefixes map[ResourceType][]prefixLength
	// listed is an index by principal. For each principal and type of resource, it has the set of patterns whose ACLs name
	// that principal.
	listed trie[listing, trie[Pattern, struct{}]]
}

// prefixLength is a length of prefixes, and the number of patterns with it.
type prefixLength struct{ length, patterns int }

// listing is the key of Snapshot.listed.
type listing struct {
	principal protocol.Principal
	of        ResourceType
}

// identity tells snapshots apart by its address. A pointer to it does not keep the snapshot in memory.
// The byte is needed because values of size zero may all have the same address.
type identity struct{ _ byte }

// NewSnapshot returns a snapshot without ACLs.
func NewSnapshot(policy Policy) *Snapshot {
	s := &Snapshot{id: new(identity), policy: policy, supers: make(map[protocol.Principal]bool, len(policy.SuperUsers))}
	for _, p := range policy.SuperUsers {
		s.supers[p] = true
	}
	return s
}

// With returns a snapshot in which the ACLs of some patterns are replaced. A pattern without ACLs
// is removed. The two snapshots share the other patterns, so the cost is proportional to the change.
func (s *Snapshot) With(changed map[Pattern][]Entry) *Snapshot {
	next := *s
	next.id = new(identity)
	next.prefixes = make(map[ResourceType][]prefixLength, len(s.prefixes))
	for t, lengths := range s.prefixes {
		next.prefixes[t] = slices.Clone(lengths)
	}
	for p, entries := range changed {
		next.replace(p, entries)
	}
	return &next
}

// replace replaces the ACLs of a pattern. It changes s in place, so it is only for the new snapshot that With builds.
func (s *Snapshot) replace(p Pattern, entries []Entry) {
	var old []Entry
	if r := s.rules.get(p); r != nil {
		old = r.entries
	}
	if slices.Equal(old, entries) {
		return
	}
	if len(entries) == 0 {
		s.rules = s.rules.without(p)
		s.countPrefix(p, -1)
	} else {
		s.rules = s.rules.with(p, newRules(entries, &s.policy))
	}
	if len(old) == 0 {
		s.countPrefix(p, 1)
	}
	before := principalsOf(old)
	after := principalsOf(entries)
	for principal := range before {
		if !after[principal] {
			s.unlist(principal, p)
		}
	}
	for principal := range after {
		if !before[principal] {
			key := listing{principal, p.Type}
			s.listed = s.listed.with(key, s.listed.get(key).with(p, struct{}{}))
		}
	}
}

func principalsOf(entries []Entry) map[protocol.Principal]bool {
	principals := map[protocol.Principal]bool{}
	for i := range entries {
		principals[entries[i].Principal] = true
	}
	return principals
}

func (s *Snapshot) unlist(principal protocol.Principal, p Pattern) {
	key := listing{principal, p.Type}
	left := s.listed.get(key).without(p)
	if left.empty() {
		s.listed = s.listed.without(key)
	} else {
		s.listed = s.listed.with(key, left)
	}
}

// countPrefix updates prefixes for a pattern that was added (n is 1) or removed (n is -1).
func (s *Snapshot) countPrefix(p Pattern, n int) {
	if p.Kind != Prefixed {
		return
	}
	lengths := s.prefixes[p.Type]
	i := slices.IndexFunc(lengths, func(l prefixLength) bool { return l.length == len(p.Name) })
	switch {
	case i < 0:
		s.prefixes[p.Type] = append(lengths, prefixLength{len(p.Name), n})
	case lengths[i].patterns+n == 0:
		s.prefixes[p.Type] = slices.Delete(lengths, i, i+1)
	default:
		lengths[i].patterns += n
	}
}

// patternsFor iterates over the patterns of a type whose ACLs name a principal or everyone. It may return a pattern twice.
func (s *Snapshot) patternsFor(principal protocol.Principal, t ResourceType) iter.Seq[Pattern] {
	return func(yield func(Pattern) bool) {
		for _, who := range [...]protocol.Principal{principal, Everyone} {
			for p := range s.listed.get(listing{who, t}).all() {
				if !yield(p) {
					return
				}
			}
		}
	}
}

// matching calls do with the ACLs of each pattern that covers a resource.
func (s *Snapshot) matching(t ResourceType, name string, do func(*rules)) {
	if r := s.rules.get(Pattern{Type: t, Kind: Literal, Name: name}); r != nil {
		do(r)
	}
	if r := s.rules.get(Pattern{Type: t, Kind: Literal, Name: Any}); r != nil {
		do(r)
	}
	for _, prefix := range s.prefixes[t] {
		if prefix.length <= len(name) {
			if r := s.rules.get(Pattern{Type: t, Kind: Prefixed, Name: name[:prefix.length]}); r != nil {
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
	for _, p := range s.Patterns(f) {
		r := s.rules.get(p)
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
	return found
}

// Patterns returns the patterns with ACLs that a filter matches, in a fixed order.
func (s *Snapshot) Patterns(f *Filter) []Pattern {
	if named := f.Named(); named != nil { // the filter can match only these one or two patterns, so no scan is needed
		return slices.DeleteFunc(named, func(p Pattern) bool { return s.rules.get(p) == nil })
	}
	var found []Pattern
	for p := range s.rules.all() {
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
