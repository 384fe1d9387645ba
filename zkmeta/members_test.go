package zkmeta

import (
	"errors"
	"testing"
)

// An eviction does nothing if ZooKeeper has changed since it was decided.
func TestEvictChecksWhatItReliesOn(t *testing.T) {
	for name, meanwhile := range map[string]func(*fixture, *Membership){
		"nothing":             nil,
		"a vote is withdrawn": func(f *fixture, m *Membership) { f.ok(f.c.Members.Withdraw(f.ctx, m, m.Votes[0])) },
		"a voter leaves":      func(f *fixture, m *Membership) { f.ok(f.c.Members.Leave(f.ctx, m.Members[1].MemberID)) },
		"the suspect leaves":  func(f *fixture, m *Membership) { f.ok(f.c.Members.Leave(f.ctx, m.Members[2].MemberID)) },
		"a voter is evicted": func(f *fixture, m *Membership) {
			f.ok(f.c.Members.Evict(f.ctx, m, Eviction{Member: m.Members[0].MemberID}))
		},
		"another broker is elected": func(f *fixture, _ *Membership) {
			_, _, err := f.c.Election.Claim(f.ctx, f.id(), 1)
			f.ok(err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			m := f.suspectedController()
			suspect := m.Members[2].MemberID
			if meanwhile != nil {
				meanwhile(f, m)
			}
			err := f.c.Members.Evict(f.ctx, m, Eviction{Member: suspect, By: 1, Votes: m.Votes})
			after := f.membership()
			if meanwhile != nil {
				if !errors.Is(err, ErrMembershipChanged) || after.HasEnded(suspect) || after.Controller < 0 {
					t.Errorf("error %v and membership %+v, want no eviction", err, after)
				}
				return
			}
			if err != nil || !after.HasEnded(suspect) || after.Controller != -1 || !after.Members[2].Evicted || len(after.Evictions) != 1 {
				t.Errorf("error %v and membership %+v, want the eviction of the controller", err, after)
			}
			if _, won, _ := f.c.Election.Claim(f.ctx, f.id(), 3); won {
				t.Error("the evicted controller was elected again")
			}
			epoch, err := f.c.Brokers.Register(f.ctx, f.id(), broker(3))
			if err != nil || after.HasEnded(MemberID{3, epoch}) {
				t.Errorf("an earlier read says that the next registration has ended; error %v", err)
			}
		})
	}
}

func (f *fixture) membership() *Membership {
	f.Helper()
	m, err := f.c.Members.NewReader(func() {}).Read(f.ctx)
	f.ok(err)
	return m
}

// suspectedController makes brokers 1 and 2 vote against controller 3.
func (f *fixture) suspectedController() *Membership {
	f.ok(f.c.Cluster.EnsurePaths(f.ctx))
	var ids []MemberID
	for id := int32(1); id <= 3; id++ {
		epoch, err := f.c.Brokers.Register(f.ctx, f.id(), broker(id))
		f.ok(err)
		ids = append(ids, MemberID{id, epoch})
		f.ok(f.c.Members.Join(f.ctx, f.membership(), MemberID{id, epoch}))
	}
	_, _, err := f.c.Election.Claim(f.ctx, f.id(), 3)
	f.ok(err)
	for _, voter := range ids[:2] {
		f.ok(f.c.Members.Vote(f.ctx, f.membership(), Vote{voter, ids[2], Silent}))
	}
	return f.membership()
}
