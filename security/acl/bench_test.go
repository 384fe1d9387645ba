package acl

import (
	"fmt"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
)

// BenchmarkDecision decides with ten thousand ACLs.
func BenchmarkDecision(b *testing.B) {
	changed := map[Pattern][]Entry{}
	for i := range 10_000 {
		kind := Literal
		if i%10 == 0 {
			kind = Prefixed
		}
		changed[Pattern{Topic, kind, fmt.Sprintf("topic-%d", i)}] = []Entry{allow(fmt.Sprint("user-", i%100), Any, Write)}
	}
	s := NewSnapshot(Policy{}).With(changed)
	user := protocol.User("user-42")
	subject := s.Subject(user, "10.0.0.1")
	b.Run("first", func(b *testing.B) {
		for b.Loop() {
			subject.Allowed(Topic, "topic-142")
		}
	})
	b.Run("cached", func(b *testing.B) {
		var cache Cache
		for b.Loop() {
			cache.Use(s, user, "10.0.0.1")
			cache.Allowed(Topic, "topic-142")
		}
	})
}

// BenchmarkNetworks decides with ACLs for many networks on one topic.
func BenchmarkNetworks(b *testing.B) {
	for _, n := range []int{1, 10_000} {
		var entries []Entry
		for i := range n {
			entries = append(entries, allow("a", fmt.Sprintf("10.%d.%d.0/24", i/256, i%256), Write))
		}
		subject := NewSnapshot(Policy{}).With(map[Pattern][]Entry{topic("t"): entries}).Subject(protocol.User("a"), "10.0.0.1")
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				subject.Allowed(Topic, "t")
			}
		})
	}
}
