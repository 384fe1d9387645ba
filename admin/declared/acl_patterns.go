package declared

import (
	"iter"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/internal/lists"
	"github.com/gracchus-mq/gracchus/security/acl"
)

// A "pattern" is what an ACL applies to: one resource, a prefix of names, or the wildcard. This file compares patterns, and groups
// and filters lists of ACLs.

// ACLRequests splits ACLs into requests of about size ACLs. The ACLs of one pattern stay together, so that brokers get them at
// once.
func ACLRequests(all []admin.ACL, size int) (requests [][]admin.ACL) {
	patterns, byPattern := groupByPattern(all)
	for _, pattern := range patterns {
		last := len(requests) - 1
		if last >= 0 && len(requests[last])+len(byPattern[pattern]) <= size {
			requests[last] = append(requests[last], byPattern[pattern]...)
		} else {
			requests = append(requests, byPattern[pattern])
		}
	}
	return requests
}

func groupByPattern(all []admin.ACL) (patterns []acl.Pattern, byPattern map[acl.Pattern][]admin.ACL) {
	byPattern = map[acl.Pattern][]admin.ACL{}
	for _, a := range all {
		pattern := a.Binding().Pattern
		if byPattern[pattern] == nil {
			patterns = append(patterns, pattern)
		}
		byPattern[pattern] = append(byPattern[pattern], a)
	}
	return patterns, byPattern
}

func patternsOf(all []admin.ACL) map[acl.Pattern]bool {
	patterns := map[acl.Pattern]bool{}
	for _, a := range all {
		patterns[a.Binding().Pattern] = true
	}
	return patterns
}

// covers reports whether one of the patterns matches all resources that p matches.
func covers(patterns map[acl.Pattern]bool, p acl.Pattern) bool {
	for wider := range widerPatterns(p) {
		if patterns[wider] {
			return true
		}
	}
	return patterns[p]
}

// widerPatterns iterates over the other patterns that match all resources that p matches: the wildcard, and each prefix of its
// name.
func widerPatterns(p acl.Pattern) iter.Seq[acl.Pattern] {
	return func(yield func(acl.Pattern) bool) {
		if p.IsWildcard() || !yield(literal(p.Type, acl.Any)) {
			return
		}
		for i := range len(p.Name) {
			prefix := acl.Pattern{Type: p.Type, Kind: acl.Prefixed, Name: p.Name[:i+1]}
			if prefix != p && !yield(prefix) {
				return
			}
		}
	}
}

func literal(kind acl.ResourceType, name string) acl.Pattern {
	return acl.Pattern{Type: kind, Kind: acl.Literal, Name: name}
}

// withPattern returns the same ACLs for another pattern of their type.
func withPattern(all []admin.ACL, to acl.Pattern) (copies []admin.ACL) {
	for _, a := range all {
		f := a.Filter()
		f.ResourceName = &to.Name
		f.ResourcePatternType = kmsg.ACLResourcePatternType(to.Kind)
		copies = append(copies, admin.NewACL(f))
	}
	return copies
}

func withoutACLs(all, drop []admin.ACL) []admin.ACL {
	dropped := map[acl.Binding]bool{}
	for _, a := range drop {
		dropped[a.Binding()] = true
	}
	return lists.WithoutFunc(all, func(a admin.ACL) bool { return dropped[a.Binding()] })
}

func splitACLs(all, chosen []admin.ACL) (inChosen, others []admin.ACL) {
	others = withoutACLs(all, chosen)
	return withoutACLs(all, others), others
}

func isOfCluster(a admin.ACL) bool { return a.Filter().ResourceType == kmsg.ACLResourceTypeCluster }

func isDenial(a admin.ACL) bool { return a.Filter().PermissionType == kmsg.ACLPermissionTypeDeny }

func isGrant(a admin.ACL) bool { return !isDenial(a) }
