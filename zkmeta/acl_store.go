package zkmeta

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/gracchus-mq/gracchus/security/acl"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// ACLs reads and writes the ACLs of Kafka's authorizer. One node has all ACLs of a pattern.
type ACLs struct{ tree }

// Changes returns a reader of the notifications of changed literal or prefixed ACLs.
func (s *ACLs) Changes(kind acl.PatternKind) *Changes { return s.changes(ACLChanges(kind)) }

// EnsurePaths creates the nodes that every broker with an authorizer creates at start.
func (s *ACLs) EnsurePaths(ctx context.Context) error {
	paths := []string{literalACLChanges.Path, prefixedACLChanges.Path}
	for _, t := range acl.ResourceTypes {
		paths = append(paths, aclTypePath(acl.Literal, t), aclTypePath(acl.Prefixed, t))
	}
	if err := s.ensurePaths(ctx, paths); err != nil {
		return fmt.Errorf("create the nodes for ACLs: %w", err)
	}
	return nil
}

// PatternACLs has the ACLs of one pattern.
type PatternACLs struct {
	acl.Pattern
	Entries []acl.Entry // none if there is no node
	Err     error       // a *MalformedError if the node cannot be read
}

// All reads the literal or the prefixed ACLs.
func (s *ACLs) All(ctx context.Context, kind acl.PatternKind) ([]PatternACLs, error) {
	ops := make([]session.Op, len(acl.ResourceTypes))
	for i, t := range acl.ResourceTypes {
		ops[i] = session.Children(aclTypePath(kind, t), nil)
	}
	var patterns []acl.Pattern
	for i, r := range s.zk.Do(ctx, s.session, ops...) {
		if r.Err != nil && !errors.Is(r.Err, session.ErrNoNode) {
			return nil, fmt.Errorf("list the ACLs: %w", r.Err)
		}
		for _, name := range r.Children {
			patterns = append(patterns, acl.Pattern{Type: acl.ResourceTypes[i], Kind: kind, Name: name})
		}
	}
	return s.Get(ctx, patterns)
}

// Get reads the ACLs of patterns. Results are in the order of the patterns.
func (s *ACLs) Get(ctx context.Context, patterns []acl.Pattern) ([]PatternACLs, error) {
	paths := make([]string, len(patterns))
	for i, p := range patterns {
		paths[i] = aclPath(p)
	}
	read := make([]PatternACLs, len(patterns))
	for i, r := range s.getAll(ctx, paths, nil) {
		read[i].Pattern = patterns[i]
		switch {
		case errors.Is(r.Err, session.ErrNoNode):
		case r.Err != nil:
			return nil, fmt.Errorf("read the ACLs: %w", r.Err)
		default:
			read[i].Entries, read[i].Err = DecodeACLs(patterns[i], r.Data)
		}
	}
	return read, nil
}

// CheckACLPattern returns an error if ZooKeeper has no place for the ACLs of a pattern.
func CheckACLPattern(p acl.Pattern) error {
	if p.Name == "" || strings.Contains(p.Name, "/") {
		return fmt.Errorf("%q cannot be the name in an ACL: it is empty or has a slash", p.Name)
	}
	return zkproto.CheckPath(aclPath(p))
}
