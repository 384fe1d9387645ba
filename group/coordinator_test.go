package group

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/coordinator"
	"github.com/gracchus-mq/gracchus/coordinator/coordinatortest"
	"github.com/gracchus-mq/gracchus/protocol"
)

// All requests fail with the same errors if this broker does not coordinate the group.
func TestWhoCoordinates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := coordinatortest.New()
		log.Reads = make(chan struct{})
		l := newLab(t, log)
		all := func(want, heartbeat, sync error) {
			t.Helper()
			g := groupIn(1)
			is(t, "join", (<-l.join(JoinRequest{Group: g})).Err, want)
			is(t, "sync", (<-l.sync(SyncRequest{Group: g})).Err, sync)
			is(t, "heartbeat", l.c.Heartbeat(&HeartbeatRequest{Group: g}), heartbeat)
			is(t, "leave", l.c.Leave(g, nil), want)
			c := commitOf(g, 1)
			<-l.commit(c)
			is(t, "commit", c.Offsets[0].Err, want)
			_, err := l.c.FetchOffsets(nil, g, []protocol.TopicPartition{{Topic: "t"}})
			is(t, "fetch", err, want)
			_, err = l.c.FetchAllOffsets(nil, g)
			is(t, "fetch all", err, want)
			_, err = l.c.Describe(g)
			is(t, "describe", err, want)
			is(t, "delete", l.c.DeleteGroup(g), want)
			is(t, "delete offsets", l.c.DeleteOffsets(g, nil), want)
		}
		l.leads(0, 5)
		all(kerr.NotCoordinator, kerr.NotCoordinator, kerr.NotCoordinator)
		l.leads(1, 5)
		all(kerr.CoordinatorLoadInProgress, nil, kerr.RebalanceInProgress)
		_, err := l.c.List()
		is(t, "list", err, kerr.CoordinatorLoadInProgress)

		// The empty group id is only valid for commits.
		is(t, "join", (<-l.join(JoinRequest{})).Err, kerr.InvalidGroupID)
		is(t, "sync", (<-l.sync(SyncRequest{})).Err, kerr.InvalidGroupID)
		is(t, "heartbeat", l.c.Heartbeat(&HeartbeatRequest{}), kerr.InvalidGroupID)
		is(t, "leave", l.c.Leave("", nil), kerr.InvalidGroupID)
		is(t, "delete offsets", l.c.DeleteOffsets("", nil), kerr.InvalidGroupID)

		close(log.Reads)
		synctest.Wait()
		c := commitOf("", 1)
		<-l.commit(c)
		is(t, "commit to the group without a name", c.Offsets[0].Err, nil)
		_, err = l.c.List()
		is(t, "list", err, nil)

		// Groups that do not exist.
		g := groupIn(1)
		is(t, "join", (<-l.join(JoinRequest{Group: g, MemberID: "m"})).Err, kerr.UnknownMemberID)
		is(t, "heartbeat", l.c.Heartbeat(&HeartbeatRequest{Group: g}), kerr.UnknownMemberID)
		leaving := []LeavingMember{{MemberID: "m"}}
		is(t, "leave", l.c.Leave(g, leaving), nil)
		is(t, "leaving member", leaving[0].Err, kerr.UnknownMemberID)
		c = commitOf(g, 1)
		c.Generation = 0
		<-l.commit(c)
		is(t, "commit", c.Offsets[0].Err, kerr.IllegalGeneration)
		is(t, "delete", l.c.DeleteGroup(g), kerr.GroupIDNotFound)
		is(t, "delete offsets", l.c.DeleteOffsets(g, nil), kerr.GroupIDNotFound)
		d, err := l.c.Describe(g)
		if d.State != Dead || err != nil {
			t.Errorf("described as %v, error %v; want Dead", d, err)
		}
		got, err := l.c.FetchOffsets(nil, g, []protocol.TopicPartition{{Topic: "t", Partition: 3}})
		if err != nil || len(got) != 1 || got[0].Offset != -1 || got[0].Partition != 3 || got[0].LeaderEpoch != -1 {
			t.Errorf("fetched %v, error %v; want offset -1 for partition 3", got, err)
		}

		// Session timeouts out of range, and names that cannot be stored.
		for _, timeout := range []time.Duration{0, 6*time.Second - 1, 30*time.Minute + 1} {
			result := make(chan JoinResult, 1)
			l.c.Join(&JoinRequest{Group: g, SessionTimeout: timeout}, func(r JoinResult) { result <- r })
			is(t, "join", (<-result).Err, kerr.InvalidSessionTimeout)
		}
		long := strings.Repeat("x", maxName+1)
		for _, r := range []JoinRequest{{Group: long}, {Group: g, ClientID: long}, {Group: g, InstanceID: &long}, {Group: g, Protocols: []Protocol{{Name: long}}}} {
			result := make(chan JoinResult, 1)
			l.c.Join(&r, func(r JoinResult) { result <- r })
			is(t, "join with a long name", (<-result).Err, kerr.InvalidRequest)
		}
		c = commitOf(long, 1)
		<-l.commit(c)
		is(t, "commit with a long name", c.Offsets[0].Err, kerr.InvalidRequest)

		l.follows(1, 6)
		all(kerr.NotCoordinator, kerr.NotCoordinator, kerr.NotCoordinator)
		l.stop()
		all(kerr.CoordinatorNotAvailable, kerr.CoordinatorNotAvailable, kerr.CoordinatorNotAvailable)
	})
}

// A leadership ends with its epoch. Events of earlier epochs change nothing.
func TestResignation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, l, g := newLeader(t)
		defer l.stop()
		<-l.commit(commitOf(g, 1))

		// Another epoch of the same leadership loads nothing anew.
		log.Hold(true)
		l.c.RoleChanged(role(1, leader, 6))
		kept := commitOf(g, 2)
		keptDone := l.commit(kept)
		log.Acknowledge(nil, true)
		<-keptDone
		is(t, "commit", kept.Offsets[0].Err, nil)

		// Waiting requests are answered: joins, and commits that are being written or queued.
		join := l.join(JoinRequest{Group: g, ClientID: "m"})
		onWay, inLine := commitOf(g+"x", 3), commitOf(g+"x", 4)
		for coordinator.PartitionFor(onWay.Group, 2) != 1 {
			onWay.Group += "x"
		}
		inLine.Group = onWay.Group
		first := l.commit(onWay)
		synctest.Wait()
		second := l.commit(inLine)
		l.c.RoleChanged(role(1, notLeader, 4)) // old news
		synctest.Wait()
		if len(join) != 0 || isDone(first) {
			t.Fatal("an outdated change of the leadership ended the requests")
		}
		l.follows(1, 7)
		is(t, "join", (<-join).Err, kerr.NotCoordinator)
		<-first
		<-second
		is(t, "commit on its way", onWay.Offsets[0].Err, kerr.NotCoordinator)
		is(t, "commit in line", inLine.Offsets[0].Err, kerr.NotCoordinator)

		// The acknowledgement comes after another leadership has begun.
		log.Reads = make(chan struct{})
		l.leads(1, 8)
		synctest.Wait()
		l.expect(g, kerr.CoordinatorLoadInProgress.Error())
		log.Acknowledge(nil, false)
		synctest.Wait()
		log.Reads <- struct{}{}
		synctest.Wait()
		l.expect(g, "t-0=2")
		l.expect(onWay.Group, "t-0=3") // in the log it was

		// The leadership ends during the load.
		l.follows(1, 9)
		l.leads(1, 10)
		synctest.Wait()
		l.follows(1, 11)
		close(log.Reads)
		synctest.Wait()
		l.expect(g, kerr.NotCoordinator.Error())

		// A deletion needs no newer epoch, and the next topic begins with 0.
		l.leads(1, 12)
		synctest.Wait()
		l.expect(g, "t-0=2")
		l.c.RoleChanged(deleted(1, 12))
		l.expect(g, kerr.NotCoordinator.Error())
		l.leads(1, 0)
		synctest.Wait()
		l.expect(g, "t-0=2")
		l.c.RoleChanged(role(1, notLeader, 0))
		l.expect(g, kerr.NotCoordinator.Error())
	})
}

// A partition that cannot be read is loaded later. Other partitions do not wait for it.
func TestLoadIsTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, l, g := newLeader(t)
		defer l.stop()
		<-l.commit(commitOf(g, 1))
		l.follows(1, 6)
		log.FailReads(kerr.KafkaStorageError)
		l.leads(1, 7)
		l.leads(0, 7)
		time.Sleep(10 * time.Second)
		l.expect(g, kerr.CoordinatorLoadInProgress.Error())
		log.FailReads(nil)
		time.Sleep(30 * time.Second)
		l.expect(g, "t-0=1")
		l.expect(groupIn(0), "")
	})
}

// A topic is deleted while the groups are loaded.
func TestTopicDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, l, g := newLeader(t)
		defer l.stop()
		<-l.commit(commitOf(g, 1, 2, 3))
		l.c.MetadataChanged(coordinator.MetadataChange{Deleted: []protocol.TopicPartition{{Topic: "t", Partition: 1}}})
		l.expect(g, "t-0=1 t-2=3")
		l.follows(1, 6)
		log.Reads = make(chan struct{})
		l.leads(1, 7)
		synctest.Wait()
		l.c.MetadataChanged(coordinator.MetadataChange{Deleted: []protocol.TopicPartition{{Topic: "t", Partition: 2}, {Topic: "u"}}})
		close(log.Reads)
		synctest.Wait()
		l.expect(g, "t-0=1")
		l.follows(1, 8)
		l.leads(1, 9)
		synctest.Wait()
		l.expect(g, "t-0=1")
	})
}

// Sessions, rebalances and retention end at the right time.
func TestTimers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, l, g := newLeader(t)
		defer l.stop()
		began := time.Now()
		j := l.member(g)
		if waited := time.Since(began); waited != 3*time.Second {
			t.Errorf("the first rebalance took %v, want 3s", waited)
		}
		for range 20 {
			time.Sleep(9 * time.Second)
			is(t, "heartbeat", l.c.Heartbeat(&HeartbeatRequest{Group: g, MemberID: j.MemberID, Generation: j.Generation}), nil)
		}
		c := commitOf(g, 7)
		c.MemberID, c.Generation = j.MemberID, j.Generation
		<-l.commit(c)
		is(t, "commit", c.Offsets[0].Err, nil)
		if list, err := l.c.List(); err != nil || len(list) != 1 || list[0] != (ListedGroup{g, "consumer", Stable, Classic}) {
			t.Errorf("groups %v, error %v; want %s as Stable", list, err, g)
		}
		d, _ := l.c.Describe(g)
		if d.State != Stable || d.Protocol != "range" || len(d.Members) != 1 || d.Members[0].ClientHost != "/h" || !strings.HasPrefix(d.Members[0].ID, "m-") {
			t.Errorf("described as %+v; want it Stable with one member", d)
		}
		time.Sleep(10*time.Second - 1)
		if d, _ := l.c.Describe(g); d.State != Stable {
			t.Errorf("the group is %v before the session ends, want Stable", d.State)
		}
		time.Sleep(time.Nanosecond)
		synctest.Wait()
		if d, _ := l.c.Describe(g); d.State != Empty {
			t.Errorf("the group is %v after the session has ended, want Empty", d.State)
		}
		if s := l.c.Stats(); s.Groups[Empty] != 1 || s.Offsets != 1 {
			t.Errorf("statistics %+v; want 1 empty group and 1 offset", s)
		}
		time.Sleep(7*24*time.Hour - time.Second)
		l.expect(g, "t-0=7")
		time.Sleep(10 * time.Minute)
		synctest.Wait()
		l.expect(g, "")
		if list, _ := l.c.List(); len(list) != 0 {
			t.Errorf("groups %v, want none", list)
		}
		// It has not come back from the log either.
		l.follows(1, 6)
		l.leads(1, 7)
		synctest.Wait()
		if list, _ := l.c.List(); len(list) != 0 {
			t.Errorf("groups %v, want none", list)
		}
	})
}

// The number of pending member ids has a limit.
func TestPendingMembersAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, coordinatortest.New())
		defer l.stop()
		l.leads(1, 1)
		synctest.Wait()
		g := groupIn(1)
		for range maxPendingMembers {
			is(t, "join", (<-l.join(JoinRequest{Group: g, RequireKnownMemberID: true})).Err, kerr.MemberIDRequired)
		}
		is(t, "join", (<-l.join(JoinRequest{Group: g, RequireKnownMemberID: true})).Err, kerr.GroupMaxSizeReached)
		time.Sleep(10 * time.Second)
		synctest.Wait()
		is(t, "join", (<-l.join(JoinRequest{Group: g, RequireKnownMemberID: true})).Err, kerr.MemberIDRequired)
	})
}

// The timer is moved when something is due earlier than it fires.
func TestTimerIsSetEarlier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, coordinatortest.New())
		defer l.stop()
		l.leads(1, 1)
		synctest.Wait()
		join := func() <-chan JoinResult {
			result := make(chan JoinResult, 1)
			l.c.Join(&JoinRequest{
				Group: groupIn(1), SessionTimeout: 30 * time.Minute, RebalanceTimeout: 10 * time.Second,
				ProtocolType: "consumer", Protocols: []Protocol{{"range", nil}},
			}, func(r JoinResult) { result <- r })
			return result
		}
		j := <-join()
		<-l.sync(SyncRequest{Group: groupIn(1), MemberID: j.MemberID, Generation: j.Generation})
		time.Sleep(time.Minute) // the time to sync is over, and the session alone is left
		began := time.Now()
		is(t, "join", (<-join()).Err, nil)
		if waited := time.Since(began); waited != 10*time.Second {
			t.Errorf("the rebalance took %v, want 10s", waited)
		}
	})
}

// A fetch that has found its group just before the resignation must not report that there are no offsets.
func TestFetchDuringResignation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, l, g := newLeader(t)
		defer l.stop()
		<-l.commit(commitOf(g, 1))
		e, err := l.c.groups.Get(g)
		if err != nil {
			t.Fatal(err)
		}
		// Only the group resigns, so the fetches still find its entry.
		var fx effects
		e.Lock().Resign(time.Now(), &fx)
		e.Unlock()

		_, err = l.c.FetchOffsets(nil, g, []protocol.TopicPartition{{Topic: "t"}})
		is(t, "FetchOffsets", err, errNotCoordinator)
		_, err = l.c.FetchAllOffsets(nil, g)
		is(t, "FetchAllOffsets", err, errNotCoordinator)
	})
}

func TestAllOffsets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, coordinatortest.New())
		defer l.stop()
		l.leads(0, 1)
		l.leads(1, 1)
		synctest.Wait()
		<-l.commit(commitOf(groupIn(0), 10, 20, 30))
		<-l.commit(commitOf(groupIn(1), 5))
		got := map[string]int64{}
		for id, o := range l.c.AllOffsets() {
			got[fmt.Sprint(id, " ", o.TopicPartition)] = o.Offset
		}
		want := map[string]int64{groupIn(0) + " t-0": 10, groupIn(0) + " t-1": 20, groupIn(0) + " t-2": 30, groupIn(1) + " t-0": 5}
		if !maps.Equal(got, want) {
			t.Errorf("%v, want %v", got, want)
		}
	})
}
