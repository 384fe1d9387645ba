package zkmeta

import (
	"reflect"
	"sync/atomic"
	"testing"

	"github.com/gracchus-mq/gracchus/zkmeta/zkproto"
)

// After each kind of change, a reader that follows has what a new one reads. It has fetched only that change.
func TestMembershipReaderFollows(t *testing.T) {
	f := newFixture(t)
	f.ok(f.admin.Cluster.EnsurePaths(f.ctx))
	session := f.admin.Session().SessionID()
	current := func() *Membership {
		m, err := f.admin.Members.NewReader(func() {}).Read(f.ctx)
		f.ok(err)
		return m
	}
	var ids []MemberID
	join := func(id int32) {
		epoch, err := f.admin.Brokers.Register(f.ctx, session, broker(id))
		f.ok(err)
		ids = append(ids, MemberID{id, epoch})
		f.ok(f.admin.Members.Join(f.ctx, current(), MemberID{id, epoch}))
	}
	reader := f.c.Members.NewReader(func() {})
	var requests atomic.Int32
	f.relay.LoseRequest(func(op zkproto.Op) bool {
		if op != zkproto.OpPing {
			requests.Add(1)
		}
		return false
	})
	const many = 40
	for _, step := range []struct {
		name     string
		change   func()
		requests int
	}{
		{"the first read", func() {}, 6},
		{"many join", func() {
			for id := range int32(many) {
				join(id + 1)
			}
		}, many + 4},
		{"nothing", func() {}, 0},
		{"an election", func() {
			_, _, err := f.admin.Election.Claim(f.ctx, session, 3)
			f.ok(err)
		}, 2},
		{"a vote", func() { f.ok(f.admin.Members.Vote(f.ctx, current(), Vote{ids[0], ids[2], Unreliable})) }, 1},
		{"other evidence", func() { f.ok(f.admin.Members.Vote(f.ctx, current(), Vote{ids[0], ids[2], Silent})) }, 1},
		{"another address", func() {
			changed := broker(5)
			changed.Rack = "elsewhere"
			f.ok(f.admin.Brokers.Update(f.ctx, session, changed))
		}, 2},
		{"an eviction", func() { f.ok(f.admin.Members.Evict(f.ctx, current(), Eviction{Member: ids[2]})) }, 4},
		{"a return", func() { join(3) }, 4},
	} {
		step.change()
		f.ok(reader.CatchUp(f.ctx))
		requests.Store(0)
		got, err := reader.Read(f.ctx)
		f.ok(err)
		if n := int(requests.Load()); n > step.requests {
			t.Errorf("%s: %d requests, want at most %d", step.name, n, step.requests)
		}
		want := current()
		want.Session = got.Session
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: the membership is %+v, want %+v", step.name, got, want)
		}
	}
	if m := current(); len(m.Active()) != many || len(m.Votes) != 1 || m.Votes[0].Evidence != Silent {
		t.Errorf("the membership is %+v, want %d members and the second vote", m, many)
	}
}
