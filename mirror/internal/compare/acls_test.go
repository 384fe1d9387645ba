package compare

import (
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/security/acl"
)

func snapshotOf(policy acl.Policy, all map[acl.Binding]bool) *acl.Snapshot {
	entries := map[acl.Pattern][]acl.Entry{}
	for b := range all {
		entries[b.Pattern] = append(entries[b.Pattern], b.Entry)
	}
	return acl.NewSnapshot(policy).With(entries)
}

func randomACLs(rng *rand.Rand) map[acl.Binding]bool {
	all := map[acl.Binding]bool{}
	for range 1 + rng.IntN(5) {
		all[acl.Binding{
			Pattern: acl.Pattern{Type: acl.Topic, Kind: acl.Literal + acl.PatternKind(rng.IntN(2)), Name: []string{"*", "a", "ab"}[rng.IntN(3)]},
			Entry: acl.Entry{Principal: protocol.User([]string{"*", "ann", "bob"}[rng.IntN(3)]), Host: acl.Any,
				Operation: acl.All + acl.Operation(rng.IntN(2)), Permission: acl.Deny + acl.Permission(rng.IntN(2))},
		}] = true
	}
	return all
}

// The source closes resources without ACLs, and this cluster may open them.
func TestNoStepLetsAnybodyIn(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for i := range 5000 {
		policy, here, theirs := acl.Policy{AllowUnlisted: i%2 == 0}, randomACLs(rng), randomACLs(rng)
		there := source.ACLs{Usable: maps.Clone(theirs), Unusable: map[string]bool{}}
		for b := range theirs {
			if i%3 == 0 && b.Name == "ab" {
				delete(there.Usable, b)
				there.Unusable[b.String()] = b.Permission == acl.Deny
			}
		}
		old, next := snapshotOf(policy, here), snapshotOf(acl.Policy{}, theirs)
		plan := ACLs(there, old)
		for _, step := range plan.Steps() {
			for _, b := range step.ACLs {
				if here[b] = true; step.Remove {
					delete(here, b)
				}
				now := snapshotOf(policy, here)
				for _, topic := range []string{"a", "ab", "abc", "ac", "z"} {
					may := func(s *acl.Snapshot) acl.Operations {
						return s.Subject(protocol.User("ann"), "::1").Allowed(acl.Topic, topic)
					}
					lost := plan.Err == nil && !policy.AllowUnlisted && may(old)&may(next)&^may(now) != 0
					if lost || may(now)&^(may(old)|may(next)) != 0 {
						t.Fatalf("case %d: the rights to %s are wrong after the change of %s", i, topic, b.String())
					}
				}
			}
		}
		if equal := maps.Equal(here, theirs); plan.Err == nil && !equal || plan.Err != nil && !policy.AllowUnlisted && len(there.Unusable) == 0 {
			t.Fatalf("case %d: equal is %v, and the error %v", i, equal, plan.Err)
		}
	}
}

func TestIgnoredDenyForNetworkHoldsAllowsBack(t *testing.T) {
	deny := acl.DenyAllWrites("t")
	deny.Host = "10.0.0.0/8"
	allow := acl.DenyAllWrites("t")
	allow.Permission = acl.Allow
	there := source.ACLs{Usable: map[acl.Binding]bool{deny: true, allow: true}, Unusable: map[string]bool{}}
	plan := ACLs(there.WithoutNetworks("this cluster"), acl.NewSnapshot(acl.Policy{}))
	if len(plan.Steps()) > 0 || plan.Err == nil || !there.HasNetworks() {
		t.Errorf("got the steps %v and the error %v", plan.Steps(), plan.Err)
	}
}
