package acl

import (
	"math/rand/v2"
	"net"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
)

// model decides by going through a list of ACLs, rule by rule as Kafka documents them.
type model struct {
	policy Policy
	acls   []Binding
}

// applies reports whether an ACL is about the client, and about one of the operations.
func (a *Binding) applies(who protocol.Principal, host string, operations ...Operation) bool {
	about := a.Operation == All
	for _, o := range operations {
		about = about || a.Operation == o
	}
	return about && (a.Principal == who || a.Principal == Everyone) && (a.Host == host || a.Host == Any || isInNetwork(host, a.Host))
}

func isInNetwork(host, cidr string) bool {
	_, network, err := net.ParseCIDR(cidr)
	return err == nil && network.Contains(net.ParseIP(host))
}

func (a *Binding) isFor(t ResourceType, name string) bool {
	if a.Type != t {
		return false
	}
	if a.Kind == Prefixed {
		return strings.HasPrefix(name, a.Name)
	}
	return a.Name == name || a.Name == Any
}

func (m *model) allows(who protocol.Principal, host string, o Operation, t ResourceType, name string) bool {
	for _, super := range m.policy.SuperUsers {
		if super == who {
			return true
		}
	}
	sufficient := []Operation{o}
	switch o {
	case Describe:
		sufficient = append(sufficient, Read, Write, Delete, Alter)
	case DescribeConfigs:
		sufficient = append(sufficient, AlterConfigs)
	}
	none, allowed := true, false
	for i := range m.acls {
		a := &m.acls[i]
		if !a.isFor(t, name) {
			continue
		}
		none = false
		if a.Permission == Deny && a.applies(who, host, o) {
			return false
		}
		allowed = allowed || a.Permission == Allow && a.applies(who, host, sufficient...)
	}
	return allowed || none && m.policy.AllowUnlisted
}

func (m *model) allowsSome(who protocol.Principal, host string, o Operation, t ResourceType) bool {
	for _, super := range m.policy.SuperUsers {
		if super == who {
			return true
		}
	}
	// denied reports whether all resources of an allowed pattern are denied.
	denied := func(allowed Pattern) bool {
		for i := range m.acls {
			a := &m.acls[i]
			if a.Type != t || a.Permission != Deny || !a.applies(who, host, o) {
				continue
			}
			if a.Pattern == (Pattern{t, Literal, Any}) || allowed != (Pattern{t, Literal, Any}) &&
				(a.Kind == Prefixed && strings.HasPrefix(allowed.Name, a.Name) || a.Kind == Literal && a.Pattern == allowed) {
				return true
			}
		}
		return false
	}
	if denied(Pattern{t, Literal, Any}) {
		return false
	}
	if m.policy.AllowUnlisted {
		return true
	}
	for i := range m.acls {
		a := &m.acls[i]
		if a.Type == t && a.Permission == Allow && a.applies(who, host, o) && !denied(a.Pattern) {
			return true
		}
	}
	return false
}

// TestModel compares the decisions with those of the model, for random ACLs that change.
func TestModel(t *testing.T) {
	names := []string{Any, "a", "ab", "abc", "b", "ba", "*a"}
	users := []string{Any, "u", "v", "w"}
	clients := []string{Any, "10.0.0.1", "10.1.0.1", "0:0:0:0:0:0:0:1"}
	hosts := append([]string{Any, Any, "10.0.0.0/8", "10.1.2.3/16", "::/0", "10.0.0.0/33"}, clients...)
	pick := func(r *rand.Rand, from []string) string { return from[r.IntN(len(from))] }
	for seed := range uint64(60) {
		r := rand.New(rand.NewPCG(seed, 1))
		policy := Policy{AllowUnlisted: r.IntN(3) == 0, SuperUsers: []protocol.Principal{protocol.User("w")}}
		snapshot := NewSnapshot(policy)
		held := map[Pattern][]Entry{}
		for range 4 {
			changed := map[Pattern][]Entry{}
			for range r.IntN(4) {
				p := Pattern{Topic + ResourceType(r.IntN(2)), Literal + PatternKind(r.IntN(2)), pick(r, names)}
				var entries []Entry
				for range r.IntN([]int{4, 3 * fewEntries}[r.IntN(2)]) { // few are decided differently from many
					entries = append(entries, Entry{
						Principal: protocol.User(pick(r, users)), Host: pick(r, hosts),
						Operation: All + Operation(r.IntN(10)), Permission: Deny + Permission(min(r.IntN(3), 1)),
					})
				}
				changed[p], held[p] = entries, entries
			}
			snapshot = snapshot.With(changed)
			m := model{policy: policy}
			for p, entries := range held {
				for _, e := range entries {
					m.acls = append(m.acls, Binding{p, e})
				}
			}
			for _, user := range users {
				for _, host := range clients {
					m.compare(t, seed, snapshot, protocol.User(user), host, names)
				}
			}
			if t.Failed() {
				return
			}
		}
	}
}

func (m *model) compare(t *testing.T, seed uint64, s *Snapshot, who protocol.Principal, host string, names []string) {
	subject := s.Subject(who, host)
	for kind := Topic; kind <= Group; kind++ {
		for o := Read; o <= IdempotentWrite; o++ {
			for _, name := range names {
				if got, want := subject.Allowed(kind, name).Has(o), m.allows(who, host, o, kind, name); got != want {
					t.Errorf("seed %d: %v from %s may do %v with %v %s: %v, want %v; ACLs %+v", seed, who, host, o, kind, name, got, want, m.acls)
				}
			}
			if subject.AllowsAll(o, kind) {
				for _, name := range names {
					if !subject.Allowed(kind, name).Has(o) {
						t.Errorf("seed %d: %v from %s may do %v with every %v, but not with %s; ACLs %+v", seed, who, host, o, kind, name, m.acls)
					}
				}
			}
			if got, want := subject.AllowsSome(o, kind), m.allowsSome(who, host, o, kind); got != want {
				t.Errorf("seed %d: %v from %s may do %v with some %v: %v, want %v; ACLs %+v", seed, who, host, o, kind, got, want, m.acls)
			}
		}
	}
}
