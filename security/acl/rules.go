package acl

import (
	"net/netip"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol"
)

// effect has the operations that some ACLs allow and deny, as bit sets. An operation that is in both sets is denied.
type effect struct{ allowed, denied Operations }

func (e *effect) add(o effect) {
	e.allowed |= o.allowed
	e.denied |= o.denied
}

// rules are the ACLs of one resource pattern, such as the topics with the prefix "orders".
type rules struct {
	entries []Entry
	// byPrincipal indexes the entries by principal. It is nil unless there are more than fewEntries. Most patterns have one or
	// two ACLs, and a map for each pattern would take more memory than everything else.
	byPrincipal map[protocol.Principal]hosts
	// networks has the parsed network of each entry, for a lookup without the index. It is nil if no entry names a network.
	networks []netip.Prefix
}

// fewEntries is the largest number of ACLs that a lookup compares one by one, without an index.
const fewEntries = 8

// hosts has the ACLs of one pattern and principal.
type hosts struct {
	all      effect            // of the ACLs for the host "*"
	some     map[string]effect // of the ACLs for a single host, by host; nil if there are none
	networks *networks         // nil if there are none
}

// from returns the effect on a client that connects from host.
func (h hosts) from(host string) effect {
	e := h.all
	if h.some != nil {
		e.add(h.some[host])
	}
	if h.networks != nil {
		e.add(h.networks.effectOn(addressesOf(host)))
	}
	return e
}

// add adds an entry. network is its parsed host, or the zero Prefix.
func (h *hosts) add(a *Entry, network netip.Prefix) {
	switch {
	case a.Host == Any:
		h.all.add(a.effect())
	case network.IsValid():
		if h.networks == nil {
			h.networks = &networks{effects: map[netip.Prefix]effect{}}
		}
		h.networks.add(network, a.effect())
	default:
		if h.some == nil {
			h.some = map[string]effect{}
		}
		e := h.some[a.Host]
		e.add(a.effect())
		h.some[a.Host] = e
	}
}

func newRules(entries []Entry, policy *Policy) *rules {
	r := &rules{entries: entries}
	var parsed []netip.Prefix
	if !policy.IgnoreNetworks {
		parsed = networksOf(entries)
	}
	if len(entries) <= fewEntries {
		r.networks = parsed
		return r
	}
	r.byPrincipal = map[protocol.Principal]hosts{}
	for i, a := range entries {
		var network netip.Prefix
		if parsed != nil {
			network = parsed[i]
		}
		h := r.byPrincipal[a.Principal]
		h.add(&a, network)
		r.byPrincipal[a.Principal] = h
	}
	return r
}

// networksOf returns the network of each entry, or nil if no entry names one.
func networksOf(entries []Entry) []netip.Prefix {
	if !slices.ContainsFunc(entries, func(e Entry) bool { return NamesNetwork(e.Host) }) {
		return nil
	}
	all := make([]netip.Prefix, len(entries))
	for i := range entries {
		all[i] = networkOf(entries[i].Host)
	}
	return all
}

func (a *Entry) effect() (e effect) {
	switch a.Permission {
	case Allow:
		e.allowed = SetOf(a.Operation)
	case Deny:
		e.denied = SetOf(a.Operation)
	}
	return e
}

// effectOn returns the effect of the pattern's ACLs on a client. That includes the ACLs for Everyone (User:*) and for Any host (*).
func (r *rules) effectOn(principal protocol.Principal, host string) (e effect) {
	if r.byPrincipal != nil {
		e = r.byPrincipal[principal].from(host)
		e.add(r.byPrincipal[Everyone].from(host))
		return e
	}
	var addresses netip.Prefix
	if r.networks != nil {
		addresses = addressesOf(host)
	}
	for i := range r.entries {
		a := &r.entries[i]
		if a.Principal != principal && a.Principal != Everyone {
			continue
		}
		if a.Host == Any || a.Host == host || r.networks != nil && contains(r.networks[i], addresses) {
			e.add(a.effect())
		}
	}
	return e
}
