package acls

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

// This file changes ACLs in ZooKeeper, and then in the cache. All entries of one pattern share a znode, so each change becomes
// one edit for each pattern.

// Create stores ACLs. It returns an error or nil for each of them, in their order. It is no error if an ACL
// exists already. This broker applies the ACLs before Create returns, and the others soon after.
func (s *Store) Create(ctx context.Context, bindings []acl.Binding) []error {
	return s.change(ctx, bindings, union)
}

// Remove is the opposite of Create. It is faster than Delete with a filter for each ACL.
func (s *Store) Remove(ctx context.Context, bindings []acl.Binding) []error {
	return s.change(ctx, bindings, func(stored, given []acl.Entry) []acl.Entry {
		return slices.DeleteFunc(slices.Clone(stored), func(e acl.Entry) bool { return slices.Contains(given, e) })
	})
}

// change edits the stored entries of each pattern in bindings. The function combine returns a pattern's new entries. It gets the
// stored ones, and those that bindings has for this pattern.
func (s *Store) change(ctx context.Context, bindings []acl.Binding, combine func(stored, given []acl.Entry) []acl.Entry) []error {
	errs := make([]error, len(bindings))
	byPattern := map[acl.Pattern][]int{} // indexes of bindings
	var edits []zkmeta.ACLEdit
	for i, b := range bindings {
		if err := zkmeta.CheckACLPattern(b.Pattern); err != nil {
			errs[i] = fmt.Errorf("%w: %w", err, kerr.InvalidRequest)
			continue
		}
		if byPattern[b.Pattern] == nil {
			edits = append(edits, zkmeta.ACLEdit{Pattern: b.Pattern})
		}
		byPattern[b.Pattern] = append(byPattern[b.Pattern], i)
	}
	for n, e := range edits {
		var given []acl.Entry
		for _, i := range byPattern[e.Pattern] {
			given = append(given, bindings[i].Entry)
		}
		edits[n].Edit = func(stored []acl.Entry) []acl.Entry { return combine(stored, given) }
	}
	results, err := s.edit(ctx, edits)
	for n, e := range edits {
		for _, i := range byPattern[e.Pattern] {
			if err != nil {
				errs[i] = err
			} else {
				errs[i] = results[n].Err
			}
		}
	}
	return errs
}

func union(old, added []acl.Entry) []acl.Entry {
	all := slices.Clip(old) // so that append does not write into the caller's array
	known := make(map[acl.Entry]bool, len(old)+len(added))
	for _, e := range old {
		known[e] = true
	}
	for _, e := range added {
		if !known[e] {
			known[e] = true
			all = append(all, e)
		}
	}
	return all
}

// edit changes ACLs in ZooKeeper and in the cache. It returns one result for each edit.
func (s *Store) edit(ctx context.Context, edits []zkmeta.ACLEdit) ([]zkmeta.PatternACLs, error) {
	if len(edits) == 0 {
		return nil, nil
	}
	if err := s.busy.Acquire(ctx); err != nil {
		return nil, err
	}
	defer s.busy.Release()
	results := s.zk.Edit(ctx, edits)
	succeeded := slices.DeleteFunc(slices.Clone(results), func(r zkmeta.PatternACLs) bool { return r.Err != nil })
	s.update(succeeded, nil)
	for i := range results {
		r := &results[i]
		if tooLarge, ok := errors.AsType[*session.TooLargeError](r.Err); ok {
			r.Err = apierror.New(kerr.InvalidRequest, "The resource %q would have %d ACLs, and they must fit into one znode: %v. "+
				"Use fewer ACLs on this resource, or raise -Djute.maxbuffer for the brokers and for ZooKeeper.", r.Name, len(r.Entries), tooLarge)
		}
	}
	return results, nil
}

// Deleted is an ACL that Delete has deleted, or has failed to delete.
type Deleted struct {
	acl.Binding
	Err error
}

// Delete deletes the ACLs that match any of the filters. It returns them by filter. An ACL that
// several filters match belongs to the first.
func (s *Store) Delete(ctx context.Context, filters []acl.Filter) ([][]Deleted, error) {
	var edits []zkmeta.ACLEdit
	matched := map[acl.Pattern]*matches{}
	for i := range filters {
		// The cache may lack the newest ACLs. The patterns that the filter names exactly are therefore edited in any case.
		for _, p := range slices.Concat(s.Snapshot().Patterns(&filters[i]), filters[i].Named()) {
			if matched[p] != nil { // the pattern has an edit already, which applies all filters
				continue
			}
			if zkmeta.CheckACLPattern(p) != nil { // such a pattern cannot be stored, so it has no ACLs
				continue
			}
			m := &matches{pattern: p, filters: filters, first: map[acl.Entry]int{}}
			matched[p] = m
			edits = append(edits, zkmeta.ACLEdit{Pattern: p, Edit: m.remove})
		}
	}
	results, err := s.edit(ctx, edits)
	if err != nil {
		return nil, err
	}
	deleted := make([][]Deleted, len(filters))
	for i, e := range edits {
		m := matched[e.Pattern]
		for _, entry := range m.found {
			f := m.first[entry]
			binding := acl.Binding{Pattern: e.Pattern, Entry: entry}
			deleted[f] = append(deleted[f], Deleted{Binding: binding, Err: results[i].Err})
		}
		// If the edit has failed before it found an ACL, no Deleted carries its error.
		if results[i].Err != nil && len(m.found) == 0 {
			err = errors.Join(err, results[i].Err)
		}
	}
	return deleted, err
}

// matches collects the entries of one pattern that the filters match.
type matches struct {
	pattern acl.Pattern
	filters []acl.Filter
	found   []acl.Entry
	first   map[acl.Entry]int // for each entry in found, the index of the first filter that matches it
}

// remove returns the entries that no filter matches, and adds the matching ones to m.found. An edit calls it again if another broker
// has changed the entries meanwhile, or if ZooKeeper's response was lost. The first attempt may have deleted the matching ones by then.
// They must still be reported, so m.found keeps what the earlier calls have found.
func (m *matches) remove(old []acl.Entry) (left []acl.Entry) {
	for _, e := range old {
		i := slices.IndexFunc(m.filters, func(f acl.Filter) bool { return f.MatchesPattern(m.pattern) && f.MatchesEntry(&e) })
		if i < 0 {
			left = append(left, e)
		} else if _, known := m.first[e]; !known {
			m.first[e] = i
			m.found = append(m.found, e)
		}
	}
	return left
}
