package acl

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
)

// A trie holds what a map holds, and its earlier versions do not change.
func TestTrie(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var now, earlier trie[int, int]
	want, wantEarlier := map[int]int{}, map[int]int{}
	for step := 1; step <= 10_000; step++ {
		key := r.IntN(2000)
		if r.IntN(3) == 0 {
			now = now.without(key)
			delete(want, key)
		} else {
			now, want[key] = now.with(key, step), step
		}
		if other := r.IntN(2000); now.get(key) != want[key] || now.get(other) != want[other] {
			t.Fatalf("step %d: wrong value of %d or %d", step, key, other)
		}
		if step%1000 == 0 {
			if !maps.Equal(maps.Collect(now.all()), want) || !maps.Equal(maps.Collect(earlier.all()), wantEarlier) {
				t.Fatalf("step %d: the trie or its earlier version has other items than the map", step)
			}
			earlier, wantEarlier = now, maps.Clone(want)
		}
	}
	for key := range want {
		now = now.without(key)
	}
	if !now.empty() {
		t.Error("a trie without items is not empty")
	}
}

// One more ACL, and the first decision after it, cost about the same with few ACLs and with many.
func TestChangeDoesNotCopyAllACLs(t *testing.T) {
	bytesWith := func(acls int) uint64 {
		all := map[Pattern][]Entry{}
		for i := range acls {
			all[Pattern{Group, Literal + PatternKind(i%2), fmt.Sprint("group-", i)}] = []Entry{allow(fmt.Sprint("user-", i%7), Any, Read)}
		}
		s := NewSnapshot(Policy{}).With(all)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for i := range 50 {
			entry := allow("user-1", Any, Read)
			s = s.With(map[Pattern][]Entry{{Group, Literal, fmt.Sprint("new-", i)}: {entry}})
			s.Subject(entry.Principal, "host").AllowsSome(Read, Group)
		}
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	if few, many := bytesWith(200), bytesWith(10_000); many > 3*few {
		t.Errorf("50 changes allocate %d bytes with 200 ACLs, and %d with 10,000", few, many)
	}
}

// Prefixes of one length are counted together. The removal of one must not lift the Deny of another, or of an earlier snapshot.
func TestPrefixesOfTheSameLength(t *testing.T) {
	denial := []Entry{deny("alice", Any, Read)}
	both := NewSnapshot(Policy{}).With(map[Pattern][]Entry{topic(Any): {allow("alice", Any, Read)}, prefix("a"): denial, prefix("b"): denial})
	one := both.With(map[Pattern][]Entry{prefix("a"): nil})
	none := one.With(map[Pattern][]Entry{prefix("b"): nil})
	for want, s := range map[string]*Snapshot{"false false": both, "true false": one, "true true": none} {
		alice := s.Subject(protocol.User("alice"), "host")
		if got := fmt.Sprint(alice.Allowed(Topic, "a1").Has(Read), alice.Allowed(Topic, "b1").Has(Read)); got != want {
			t.Errorf("alice may read a1 and b1: %s, want %s", got, want)
		}
	}
}
