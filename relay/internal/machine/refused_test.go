package machine

import (
	"strings"
	"testing"
)

func TestRefusedFailureHoldsUpNoOthers(t *testing.T) {
	large := strings.Repeat("x", 2000)
	for name, c := range map[string]struct {
		failed topic
		key    string
	}{
		"too large": {topic{partitions: 1, maxBytes: 1000}, "k"},
		"no key":    {topic{partitions: 1, compacted: true}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "route.out=none", "check.max=1")
			w.topics["failed"] = &c.failed
			w.produce(plain(c.key, large+"1"), plain("k", "a"), plain(c.key, large+"2"), plain("k", "b"))
			w.pass(5000)
			w.load()
			w.produce(plain("k", "c"), half("d"))
			w.pass(10_000)
			w.want("failed", "a unrouted", "b unrouted", "c unrouted", "d expired")
			if b := w.machine.Blocked(); len(b) != 1 || b[0].Records != 2 || w.now-b[0].SinceMS < 9000 {
				t.Errorf("the blocked queues are %+v, want two records since the load", b)
			}
			c.failed.maxBytes, c.failed.compacted = 0, false
			w.pass(2000)
			if n := len(c.failed.forwarded); n != 6 || w.machine.IsBlocked() {
				t.Errorf("the failed topic has %d forwarded records, want 6; blocked: %+v", n, w.machine.Blocked())
			}
		})
	}
}
