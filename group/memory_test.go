package group

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/internal/testkit/isolate"
	"github.com/gracchus-mq/gracchus/internal/testkit/pools"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/protocol"
)

// The memory that groups count is about what they take on the heap. Otherwise the limit would be
// too high or too low.
func TestMemorySize(t *testing.T) {
	if testing.Short() {
		t.Skip("it fills the heap")
	}
	race.Skip(t, "it measures memory, in one goroutine")
	if isolate.Rerun(t) {
		return
	}
	limits := settingsForTests().Limits
	now := time.Now()
	respond := func(JoinResult) {}
	name := func(i int) string { return fmt.Sprintf("%s%06d", strings.Repeat("x", 10), i) }
	for _, c := range []struct {
		name string
		n    int
		fill func(hosts []host, n int) []host
	}{
		{"groups", 10_000, func(hosts []host, n int) []host {
			for i := range n {
				hosts = append(hosts, newHost(newGroup(name(i), &limits)))
			}
			return hosts
		}},
		{"groups that have committed", 10_000, func(hosts []host, n int) []host {
			for i := range n {
				g, c := newGroup(name(i), &limits), &Commit{}
				for partition := range int32(10) {
					c.Offsets = append(c.Offsets, CommitOffset{Topic: "t", Partition: partition, ExpireMS: NoExpiry})
				}
				g.offsets.beginCommit(c)
				g.offsets.commitWritten(c, 0, nil)
				hosts = append(hosts, newHost(g))
			}
			return hosts
		}},
		{"groups with a copy", 10_000, func(hosts []host, n int) []host {
			for i := range n {
				g := newGroup(name(i), &limits)
				g.copies.put(firstOfT, Copy{})
				hosts = append(hosts, newHost(g))
			}
			return hosts
		}},
		{"copies", 100_000, func(hosts []host, n int) []host {
			g := newGroup("g", &limits)
			for i := range n {
				g.copies.put(protocol.TopicPartition{Topic: name(i / 100), Partition: int32(i % 100)}, Copy{})
			}
			return append(hosts, newHost(g))
		}},
		{"groups of one member", 10_000, func(hosts []host, n int) []host {
			for i := range n {
				g := newGroup(name(i), &limits)
				var fx effects
				r := JoinRequest{Group: name(i), ClientID: name(i), ClientHost: name(i), ProtocolType: "consumer", Protocols: []Protocol{{name(i), make([]byte, 100)}}, SessionTimeout: time.Minute}
				g.join(now, &r, newMemberID(&r), respond, &fx)
				hosts = append(hosts, newHost(g))
			}
			return hosts
		}},
		{"groups that have had 100 members", 300, func(hosts []host, n int) []host {
			for i := range n {
				g := newGroup(name(i), &limits)
				var fx effects
				var leaving []LeavingMember
				for range 100 {
					r := JoinRequest{Group: name(i), ProtocolType: "consumer", Protocols: []Protocol{{Name: "range"}}, SessionTimeout: time.Minute, RequireKnownMemberID: true}
					id := newMemberID(&r)
					g.join(now, &r, id, respond, &fx)
					r.MemberID = id
					g.join(now, &r, "", respond, &fx)
					leaving = append(leaving, LeavingMember{MemberID: id})
				}
				if err := g.leave(now, leaving, &fx); err != nil || g.status().members != 0 {
					t.Fatalf("leave returned %v, and %d members remain", err, g.status().members)
				}
				hosts = append(hosts, newHost(g))
			}
			return hosts
		}},
		{"members of a group", 3_000, func(hosts []host, n int) []host {
			g := newGroup("g", &limits)
			g.limits = &Limits{MaxSize: n}
			for i := range n {
				var fx effects
				r := JoinRequest{Group: "g", InstanceID: pointer(name(i)), ClientID: name(i), ClientHost: name(i), ProtocolType: "consumer",
					Protocols: []Protocol{{"range", make([]byte, 50)}, {"sticky", make([]byte, 50)}}, SessionTimeout: time.Minute}
				g.join(now, &r, newMemberID(&r), respond, &fx)
			}
			return append(hosts, newHost(g))
		}},
		{"ids", maxPendingMembers, func(hosts []host, n int) []host {
			g := newGroup("g", &limits)
			for i := range n {
				var fx effects
				r := JoinRequest{Group: "g", ClientID: name(i), ProtocolType: "consumer", Protocols: []Protocol{{Name: "range"}}, SessionTimeout: time.Minute, RequireKnownMemberID: true}
				g.join(now, &r, newMemberID(&r), respond, &fx)
			}
			return append(hosts, newHost(g))
		}},
		{"offsets", 100_000, func(hosts []host, n int) []host {
			g := newGroup("g", &limits)
			for i := range n {
				g.offsets.committed.put(protocol.TopicPartition{Topic: name(i), Partition: int32(i)}, storedOffset{OffsetValue{Offset: 1, Metadata: name(i)}, 1})
			}
			return append(hosts, newHost(g))
		}},
	} {
		before := pools.LiveHeap()
		hosts := c.fill(nil, c.n)
		takes := pools.LiveHeap() - before
		counted := int64(0)
		for _, h := range hosts {
			counted += int64(h.g.size())
		}
		runtime.KeepAlive(hosts)
		t.Logf("%s: %d bytes each, %d are counted", c.name, takes/int64(c.n), counted/int64(c.n))
		if counted < takes*2/3 || counted > takes*2 {
			t.Errorf("%d %s take %d bytes, but %d are counted", c.n, c.name, takes, counted)
		}
	}
}

// measureMemory computes from the state what g.size should return.
func measureMemory(g *group) memorySize {
	n := groupBytes + memorySize(len(g.id)) + g.offsets.committed.measureMemory()
	for _, t := range g.offsets.transactions {
		for tp, o := range t.offsets {
			n += openOffsetSize(tp.Topic, o.Metadata)
		}
	}
	if c, ok := g.membership.(*classicMembership); ok {
		n += classicBytes + c.pendingAssignment.assignmentsSize()
		for _, m := range c.members.list {
			n += m.size()
		}
		for id := range c.members.pending {
			n += pendingMemberSize(id)
		}
	}
	return n
}

// measureMemory computes memory from the entries.
func (t *offsetTable) measureMemory() (n memorySize) {
	for topic, of := range t.topics {
		n += topicSize(topic)
		for i := range of.entries {
			n += of.size(i)
		}
	}
	return n
}

// host is a group with the entry that the coordinator has for it.
type host struct {
	e *groupEntry
	g *group
}

func newHost(g *group) host { return host{&groupEntry{Key: g.id}, g} }

// After a large commit, a group keeps no more memory than its offsets take.
func TestLargeCommitLeavesItsOffsetsOnly(t *testing.T) {
	const groups, partitions = 100, 1000
	l, stop := benchLab(t)
	defer stop()
	l.discards()
	before := pools.LiveHeap()
	for g := range groups {
		c := commitOf(fmt.Sprint("g", g), make([]int64, partitions)...)
		<-l.commit(c)
		is(t, "commit", c.Offsets[0].Err, nil)
	}
	takes := pools.LiveHeap() - before
	if counted := int64(l.c.Stats().Bytes); takes > counted*3/2 {
		t.Errorf("the offsets take %d bytes, but %d are counted", takes, counted)
	}
}
