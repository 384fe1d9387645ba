package acl

import (
	"runtime"
	"testing"
	"weak"

	"github.com/gracchus-mq/gracchus/protocol"
)

// An idle client keeps its decisions, but not the ACLs.
func TestReleasedCache(t *testing.T) {
	var c Cache
	old := func() weak.Pointer[Snapshot] {
		s := NewSnapshot(Policy{AllowUnlisted: true})
		for range 2 {
			c.Use(s, protocol.User("a"), "10.0.0.1")
			if !c.Allowed(Topic, "t").Has(Read) || len(c.topics) != 1 {
				t.Error("a topic without ACLs is not allowed, or the decision is not kept")
			}
			c.Release()
		}
		return weak.Make(s)
	}()
	runtime.GC()
	if old.Value() != nil {
		t.Error("the ACLs are still in memory")
	}
	c.Use(NewSnapshot(Policy{}), protocol.User("a"), "10.0.0.1")
	if c.Allowed(Topic, "t").Has(Read) {
		t.Error("the decision of the old ACLs stays")
	}
}
