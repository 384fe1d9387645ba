package group

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/coordinator/coordinatortest"
	"github.com/gracchus-mq/gracchus/protocol"
)

// newFullCoordinator returns a coordinator whose groups may take little memory. One group has a member;
// commits of other groups have used up the rest.
func newFullCoordinator(t *testing.T, memory int64) (l *lab, log *coordinatortest.Log, member JoinResult, others int) {
	t.Helper()
	log = coordinatortest.New()
	l = newLab(t, log, func(s *Settings) { s.MemoryBytes, s.InitialRebalanceDelay = memory, 0 })
	l.leads(0, 5)
	l.leads(1, 5)
	synctest.Wait()
	member = l.member("worker")
	<-l.commit(l.commitAs("worker", member, 7))
	for ; ; others++ {
		c := commitOf(fmt.Sprint("other ", others), 1)
		<-l.commit(c)
		if c.Offsets[0].Err != nil {
			is(t, "commit of one too many", c.Offsets[0].Err, kerr.CoordinatorNotAvailable)
			return l, log, member, others
		}
		if int64(others)*groupBytes > memory {
			t.Fatalf("%d groups fit into %d bytes, but this test needs them not to", others, memory)
		}
	}
}

func (l *lab) commitAs(group string, j JoinResult, offsets ...int64) *Commit {
	c := commitOf(group, offsets...)
	c.MemberID, c.Generation = j.MemberID, j.Generation
	return c
}

// Clients can use up the memory for groups. Then no group grows any more, and existing members
// are still served.
func TestBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const memory = 100_000
		l, log, member, others := newFullCoordinator(t, memory)
		defer l.stop()
		if s := l.c.Stats(); s.Bytes > memory+2*groupBytes || s.Bytes < memory-2*groupBytes {
			t.Errorf("%d bytes are counted, want about %d", s.Bytes, memory)
		}

		// No new group, and no new member, whatever it asks with.
		for _, twoSteps := range []bool{false, true} {
			is(t, "new group", (<-l.join(JoinRequest{Group: "another", RequireKnownMemberID: twoSteps})).Err, kerr.CoordinatorNotAvailable)
			is(t, "new member", (<-l.join(JoinRequest{Group: "worker", RequireKnownMemberID: twoSteps})).Err, kerr.CoordinatorNotAvailable)
		}
		is(t, "new static member", (<-l.join(JoinRequest{Group: "worker", InstanceID: pointer("i")})).Err, kerr.CoordinatorNotAvailable)
		more := l.commitAs("worker", member, 8, 9)
		<-l.commit(more)
		is(t, "a new partition", more.Offsets[0].Err, kerr.CoordinatorNotAvailable)
		longer := l.commitAs("worker", member, 8)
		longer.Offsets[0].Metadata = "longer"
		<-l.commit(longer)
		is(t, "longer metadata", longer.Offsets[0].Err, kerr.CoordinatorNotAvailable)
		rejoin := func(metadata string) error {
			result := make(chan JoinResult, 1)
			r := JoinRequest{Group: "worker", MemberID: member.MemberID, SessionTimeout: 10e9, RebalanceTimeout: 30e9, ProtocolType: "consumer"}
			r.Protocols = []Protocol{{"range", append(subscription("t"), metadata...)}}
			l.c.Join(&r, func(j JoinResult) { result <- j })
			j := <-result
			if j.Err == nil {
				member = j
			}
			return j.Err
		}
		is(t, "more to say", rejoin("more"), kerr.CoordinatorNotAvailable)

		// Members that do not grow are served.
		is(t, "heartbeat", l.c.Heartbeat(&HeartbeatRequest{Group: "worker", MemberID: member.MemberID, Generation: member.Generation}), nil)
		same := l.commitAs("worker", member, 8)
		<-l.commit(same)
		is(t, "commit of the same partition", same.Offsets[0].Err, nil)
		is(t, "rejoin", rejoin(""), nil)
		assign := func(size int) error {
			return (<-l.sync(SyncRequest{Group: "worker", MemberID: member.MemberID, Generation: member.Generation,
				Assignments: []Assignment{{member.MemberID, make([]byte, size)}}})).Err
		}
		is(t, "large assignments", assign(2000), kerr.CoordinatorNotAvailable)
		is(t, "small assignments", assign(0), nil)

		// Groups are loaded and served even if they take too much, and do not grow.
		for n := range int32(2) {
			l.follows(n, 6)
		}
		if s := l.c.Stats(); s.Bytes != 0 {
			t.Errorf("%d bytes are counted without groups", s.Bytes)
		}
		l.stop()
		l = newLab(t, log, func(s *Settings) { s.MemoryBytes, s.InitialRebalanceDelay = memory/2, 0 })
		defer l.stop()
		for n := range int32(2) {
			log.Lead(n, 7)
			l.leads(n, 7)
		}
		synctest.Wait()
		l.expect("worker", "t-0=8")
		l.expect("other 0", "t-0=1")
		is(t, "new group", (<-l.join(JoinRequest{Group: "another"})).Err, kerr.CoordinatorNotAvailable)
		same = l.commitAs("worker", member, 9)
		<-l.commit(same)
		is(t, "commit", same.Offsets[0].Err, nil)

		// Deleted groups make room.
		for i := range others {
			is(t, "delete", l.c.DeleteGroup(fmt.Sprint("other ", i)), nil)
		}
		is(t, "more to say", rejoin("more"), nil)
		is(t, "assignments", assign(2000), nil)
		more = l.commitAs("worker", member, 10, 11)
		<-l.commit(more)
		is(t, "a new partition", more.Offsets[0].Err, nil)
		l.c.MetadataChanged(coordinator.MetadataChange{Deleted: []protocol.TopicPartition{{Topic: "t"}, {Topic: "t", Partition: 1}}})
		is(t, "leave", l.c.Leave("worker", []LeavingMember{{MemberID: member.MemberID}}), nil)
		is(t, "delete", l.c.DeleteGroup("worker"), nil)
		if s := l.c.Stats(); s.Bytes != 0 {
			t.Errorf("%d bytes are counted without groups", s.Bytes)
		}
	})
}

// Pending member ids, and assignments that are being written, count.
func TestBudgetOfWhatIsUnderWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := coordinatortest.New()
		l := newLab(t, log, func(s *Settings) { s.MemoryBytes, s.InitialRebalanceDelay = 20_000, 0 })
		defer l.stop()
		l.leads(0, 5)
		l.leads(1, 5)
		synctest.Wait()
		given := 0
		for {
			j := <-l.join(JoinRequest{Group: "g", ClientID: "client", RequireKnownMemberID: true})
			if given++; j.Err != kerr.MemberIDRequired {
				is(t, "one id too many", j.Err, kerr.CoordinatorNotAvailable)
				break
			}
		}
		if given > 20_000/pendingMemberBytes {
			t.Errorf("%d member ids were assigned, want at most %d", given, 20_000/pendingMemberBytes)
		}
		time.Sleep(11 * time.Second) // they have expired

		m := <-l.join(JoinRequest{Group: "h"})
		is(t, "join", m.Err, nil)
		log.Hold(true)
		synced := l.sync(SyncRequest{Group: "h", MemberID: m.MemberID, Generation: m.Generation, Assignments: []Assignment{{m.MemberID, make([]byte, 17_500)}}})
		is(t, "join", (<-l.join(JoinRequest{Group: "i"})).Err, kerr.CoordinatorNotAvailable)
		log.Acknowledge(kerr.NotEnoughReplicas, false)
		is(t, "sync", (<-synced).Err, kerr.CoordinatorNotAvailable)
		is(t, "join", (<-l.join(JoinRequest{Group: "i"})).Err, nil)
	})
}
