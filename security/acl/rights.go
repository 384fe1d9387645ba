package acl

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
)

// This file lists what a principal may do, for reports. For each resource pattern, it makes up the name of an example resource, and
// asks what the principal may do with that resource. A pattern is "narrower" than another if it covers only a part of the other's
// resources. For example, the topic "orders.eu" is narrower than the prefix "orders.".

// Right is what a principal may do with the resources of a pattern, unless a narrower pattern has its own Right.
type Right struct {
	Pattern
	Host    string // if it is Any or a network, it excludes the hosts that have a Right of their own
	Allowed []Operation
}

// TheCluster is the pattern of the cluster.
var TheCluster = Pattern{Type: Cluster, Kind: Literal, Name: ClusterName}

// Deciding returns the patterns that a report of a principal's rights must cover, because the rights may differ between
// them. The order is fixed.
func (s *Snapshot) Deciding(principal protocol.Principal) []Pattern {
	var patterns []Pattern
	switch {
	case s.supers[principal]: // a super user has the same rights everywhere
	case s.policy.AllowUnlisted:
		// Resources without any ACL are open to all. So even an ACL for another principal changes this principal's rights.
		for p := range s.rules.all() {
			patterns = append(patterns, p)
		}
	default:
		for _, t := range ResourceTypes {
			patterns = slices.AppendSeq(patterns, s.patternsFor(principal, t))
		}
	}
	// The wildcard of each type stands for all resources that no other pattern covers.
	for _, t := range ResourceTypes {
		patterns = append(patterns, Pattern{Type: t, Kind: Literal, Name: Any})
	}
	// There is only one cluster, so one pattern replaces all of that type.
	patterns = slices.DeleteFunc(patterns, func(p Pattern) bool { return p.Type == Cluster })
	patterns = append(patterns, TheCluster)
	slices.SortFunc(patterns, func(a, b Pattern) int { // the usual order, except that the wildcard is the last of its type
		switch {
		case a.Type != b.Type || a.IsWildcard() == b.IsWildcard():
			return a.compare(b)
		case a.IsWildcard():
			return 1
		}
		return -1
	})
	return slices.Compact(patterns)
}

// Rights returns what a principal may do with the resources of a pattern. The first element is for any host. The others are
// for the hosts and networks whose rights differ from those of the network around them, or else from the first element.
func (s *Snapshot) Rights(principal protocol.Principal, p Pattern) []Right {
	allowedFrom := func(host string) []Operation {
		return s.Subject(principal, host).Allowed(p.Type, p.example()).List(p.Type)
	}
	hosts := s.Hosts(p)
	named := map[netip.Prefix]string{}
	for _, host := range hosts {
		if network := networkOf(host); network.IsValid() {
			named[network] = host
		}
	}
	var rights []Right
	for _, host := range hosts {
		allowed := allowedFrom(host)
		if host == Any || !slices.Equal(allowed, allowedFrom(surrounding(host, named))) {
			rights = append(rights, Right{Pattern: p, Host: host, Allowed: allowed})
		}
	}
	return rights
}

// surrounding returns the narrowest of the named networks that is wider than a host and contains it, or Any.
func surrounding(host string, named map[netip.Prefix]string) string {
	addresses := addressesOf(host)
	for length := addresses.Bits() - 1; length >= 0; length-- {
		if name, ok := named[widen(addresses, length)]; ok {
			return name
		}
	}
	return Any
}

// Hosts returns Any, and then the other hosts in the ACLs that apply to all resources of a pattern.
func (s *Snapshot) Hosts(p Pattern) []string {
	hosts := map[string]bool{}
	s.matching(p.Type, p.example(), func(r *rules) {
		for _, e := range r.entries {
			hosts[e.Host] = true
		}
	})
	delete(hosts, Any)
	return append([]string{Any}, slices.Sorted(maps.Keys(hosts))...)
}

// IsOpen reports whether everybody may use the resources of a pattern, because [Policy.AllowUnlisted] is set and no ACL covers them.
func (s *Snapshot) IsOpen(p Pattern) bool {
	open := s.policy.AllowUnlisted
	s.matching(p.Type, p.example(), func(*rules) { open = false })
	return open
}

// GrantedOn returns the operations that ACLs grant to a subject, which is a principal at a host. A super user gets all operations.
// AllowUnlisted is ignored. The result holds for those resources of a pattern that belong to no narrower pattern.
func (s Subject) GrantedOn(p Pattern) Operations { return s.ExplicitlyAllowed(p.Type, p.example()) }

// DeniedOn is like GrantedOn, but returns the operations that ACLs deny. The subject must come from [Snapshot.Subject], because
// only then is s.snapshot set.
func (s Subject) DeniedOn(p Pattern) (denied Operations) {
	s.snapshot.matching(p.Type, p.example(), func(r *rules) { denied |= r.effectOn(s.principal, s.host).denied })
	return denied
}

// IsWildcard reports whether the pattern has all resources of its type.
func (p Pattern) IsWildcard() bool { return p.Kind == Literal && p.Name == Any }

// example returns the name of a resource that belongs to the pattern, and to no narrower one.
func (p Pattern) example() string {
	const unused = "\x00" // no pattern has this character, because ZooKeeper refuses it in names
	switch {
	case p.Type == Cluster:
		return ClusterName
	case p.IsWildcard():
		return unused
	case p.Kind == Prefixed:
		return p.Name + unused
	}
	return p.Name
}
