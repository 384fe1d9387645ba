package group

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/internal/testkit/isolate"
	"github.com/gracchus-mq/gracchus/internal/testkit/pools"
	"github.com/gracchus-mq/gracchus/internal/testkit/race"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/share/state"
)

func TestShareMembers(t *testing.T) {
	shareBubble(t, func(l *shareLab) {
		began := time.Now()
		l.beat("3 t[0 1]", "a", 0, "t")
		l.same("the wait for the first assignment", time.Since(began), "0s")
		l.beat("3", "a", 3)
		l.beat("4 t[1]", "b", 0, "t", "later")
		l.failOver()
		l.beat("4 t[0]", "a", 3)
		l.beat("4 t[0]", "a", 3) // the response was lost
		l.beat("FENCED_MEMBER_EPOCH", "a", 2)
		l.beat("FENCED_MEMBER_EPOCH", "a", 5)
		l.beat("UNKNOWN_MEMBER_ID", "c", 4)
		l.beat("UNKNOWN_MEMBER_ID", "c", -1)

		l.setTopic("later", 1)
		l.beat("4", "b", 4)
		l.beat("5 t[1] later[0]", "b", 4)
		l.setTopic("later", 0)
		l.beat("6 t[1]", "b", 5)
		l.same("offsets", l.offsets(), "t-0:-1 t-1:-1")
		l.beat("-1", "a", -1)
		l.beat("7 t[0 1]", "b", 6)
		list, _ := l.c.List()
		l.same("list", list, []ListedGroup{{l.group, "share", Stable, Share}})

		time.Sleep(44 * time.Second)
		l.beat("7", "b", 7)
		time.Sleep(46 * time.Second)
		l.beat("UNKNOWN_MEMBER_ID", "b", 7)
		time.Sleep(30 * 24 * time.Hour)
		l.failOver()
		d, err := l.shares.Describe(l.group)
		l.same("the group after a month", fmt.Sprint(d, err), "{Empty 8 7 []} <nil>")
	})
}

func TestShareAssignmentInterval(t *testing.T) {
	shareBubble(t, func(l *shareLab) {
		l.world.settings.Share.AssignmentInterval = time.Second
		l.beat("3 t[0 1]", "a", 0, "t")
		l.beat("3 none", "b", 0, "t")
		l.beat("3 none", "a", 3, "other") // it loses a topic that it drops at once
		time.Sleep(time.Second)
		l.beat("5 t[0 1]", "b", 3)
	})
}

func TestShareMemberLosesDeletedTopicBeforeNextAssignment(t *testing.T) {
	shareBubble(t, func(l *shareLab) {
		l.world.settings.Share.AssignmentInterval = time.Second
		l.beat("3 t[0 1]", "a", 0, "t")
		l.setTopic("t", 0)
		l.beat("3 none", "a", 3)
		l.failOver()
		time.Sleep(time.Second)
		l.beat("4", "a", 3)
	})
}

func TestIdleShareGroupWritesNothing(t *testing.T) {
	shareBubble(t, func(l *shareLab) {
		l.beat("3 t[0 1]", "a", 0, "t")
		batches := len(l.log.Batches(0))
		_, calls := l.states.all()
		for range 1000 {
			time.Sleep(5 * time.Second)
			l.beat("3", "a", 3)
		}
		_, later := l.states.all()
		l.same("appends and calls", fmt.Sprint(len(l.log.Batches(0))-batches, later-calls), "0 0")
	})
}

// A partition is assigned only when its state exists.
func TestSharePartitionsWaitForTheirStates(t *testing.T) {
	shareBubble(t, func(l *shareLab) {
		l.states.set(kerr.CoordinatorNotAvailable, true)
		began := time.Now()
		r := <-l.send("a", 0, "t")
		l.same("response", fmt.Sprint(l.text(r), ", ", r.Interval, time.Since(began)), "2 none, 500ms 1s")
		l.states.set(nil, false)
		l.beat("2", "a", 2)
		time.Sleep(2 * time.Second)
		l.beat("2", "a", 2)
		l.beat("3 t[0 1]", "a", 2)

		l.states.set(nil, true)
		l.setTopic("t", 3)
		l.beat("3", "a", 3)
		l.failOver()
		l.states.set(nil, false)
		l.beat("3", "a", 3)
		l.beat("4 t[0 1 2]", "a", 3)
		if lines := fmt.Sprint(l.lines.Take()); !strings.Contains(lines, "cannot change the share-partitions of a group") {
			t.Errorf("the failure is not in the log: %v", lines)
		}
	})
}

func TestLostShareStatesAreMadeAgain(t *testing.T) {
	shareBubble(t, func(l *shareLab) {
		is(t, "alter", l.alter("t", 0, 5), nil)
		is(t, "alter", l.alter("t", 1, 6), nil)
		l.states.Delete(l.key("t", 1), func(error) {})
		l.beat("2 t[0 1]", "a", 0, "t")
		l.same("offsets", l.offsets(), "t-0:5 t-1:0")
	})
}

func TestShareResponsesWaitForTheLog(t *testing.T) {
	shareBubble(t, func(l *shareLab) {
		l.log.Hold(true)
		result := l.send("a", 0, "t")
		l.same("responses and states", fmt.Sprint(len(result), l.stateCount()), "0 0")
		l.failOver()
		l.same("response", l.text(<-result), "NOT_COORDINATOR")

		l.log.Acknowledge(nil, false)
		l.log.Refuse(kerr.NotEnoughReplicas)
		l.beat("COORDINATOR_NOT_AVAILABLE", "b", 0, "t")
		l.beat("COORDINATOR_NOT_AVAILABLE", "c", 0, "t")
		l.log.Refuse(nil)
		time.Sleep(2 * time.Second)
		l.beat("3 none", "b", 0, "t")
		l.beat("4 t[1]", "b", 3)
	})
}

func TestShareGroupRefusals(t *testing.T) {
	shareBubble(t, func(l *shareLab) {
		long := strings.Repeat("x", 1<<15)
		for _, r := range []ShareHeartbeat{
			{Group: " ", MemberID: "a", Topics: []string{"t"}}, {Group: long, MemberID: "a", Topics: []string{"t"}},
			{Group: l.group, Topics: []string{"t"}}, {Group: l.group, MemberID: long[:37], Topics: []string{"t"}},
			{Group: l.group, MemberID: "a"}, {Group: l.group, MemberID: "a", Topics: []string{long}}, {Group: l.group, MemberID: "a", Epoch: -2},
			{Group: l.group, MemberID: "a", Topics: []string{"t"}, Rack: new("")}, {Group: l.group, MemberID: "a", Topics: []string{"t"}, Rack: &long},
		} {
			l.shares.Heartbeat(&r, func(r ShareHeartbeatResult) { is(t, "invalid heartbeat", r.Err, kerr.InvalidRequest) })
		}
		var many []string
		for i := range 100 {
			many = append(many, fmt.Sprint(i, long[:20_000]))
		}
		l.beat("INVALID_REQUEST", "a", 0, many...)
		l.beat("UNKNOWN_MEMBER_ID", "a", 1)
		l.beat("GROUP_ID_NOT_FOUND", "a", -1)
		l.world.levels[feature.Share] = 0
		l.beat("UNSUPPORTED_VERSION", "a", 0, "t")
		is(t, "alter", l.alter("t", 0, 1), kerr.UnsupportedVersion)
		list, _ := l.c.List()
		l.same("groups", list, "[]")

		l.world.levels[feature.Share] = 1
		l.beat("3 t[0 1]", "a", 0, "t")
		l.world.levels[feature.Share], l.world.broker.Share.MaxSize = 0, 2
		l.beat("4 t[1]", "b", 0, "t") // a group that exists goes on
		l.beat("GROUP_MAX_SIZE_REACHED", "c", 0, "t")
		l.beat("4 t[1]", "b", 0, "t")
	})
}

func TestShareGroupsAndOthersKeepApart(t *testing.T) {
	shareBubble(t, func(l *shareLab) {
		<-l.commit(commitOf(l.group, 1))
		l.beat("GROUP_ID_NOT_FOUND", "a", 0, "t")
		is(t, "alter", l.alter("t", 0, 1), kerr.GroupIDNotFound)
		is(t, "delete", l.c.DeleteGroup(l.group), nil)

		is(t, "alter", l.alter("t", 0, 1), nil)
		c := commitOf(l.group, 1)
		<-l.commit(c)
		is(t, "commit", c.Offsets[0].Err, kerr.GroupIDNotFound)
		is(t, "delete offsets", l.c.DeleteOffsets(l.group, nil), kerr.GroupIDNotFound)
		is(t, "join", (<-l.join(JoinRequest{Group: l.group})).Err, kerr.InconsistentGroupProtocol)
		is(t, "delete", l.c.DeleteGroup(l.group), ErrShareGroup)
		l.same("offsets", l.offsets(), "t-0:1")
	})
}

func TestShareMemoryIsLimited(t *testing.T) {
	shareBubble(t, func(l *shareLab) {
		l.setTopic("large", 20_000)
		l.beat("3 t[0 1]", "a", 0, "t", "large")
		for i := 0; (<-l.send(fmt.Sprint(i), 0, "t")).Err == nil; i++ {
			if i > 100 {
				t.Fatal("members join without a limit")
			}
		}
		is(t, "heartbeat of a member", (<-l.send("a", 3)).Err, nil)
		time.Sleep(time.Minute)
		is(t, "join after the others have expired", (<-l.send("b", 0, "t")).Err, nil)
	}, func(s *Settings) { s.MemoryBytes = 20_000 })
}

func TestAlterShareOffsets(t *testing.T) {
	shareBubble(t, func(l *shareLab) {
		l.beat("3 t[0 1]", "a", 0, "t")
		is(t, "alter with members", l.alter("t", 0, 5), kerr.NonEmptyGroup)
		l.beat("-1", "a", -1)

		l.states.set(nil, true)
		result := make(chan error, 1)
		go func() { result <- l.alter("t", 0, 5) }()
		synctest.Wait()
		l.beat("COORDINATOR_LOAD_IN_PROGRESS", "a", 0, "t")
		is(t, "second operator", l.alter("t", 0, 6), kerr.CoordinatorLoadInProgress)
		l.states.set(nil, false)
		is(t, "alter", <-result, nil)

		l.states.Replace(l.key("t", 1), 50, 0, func(error) {}) // of a group whose records were lost
		is(t, "alter", l.alter("t", 1, 7), nil)
		l.same("offsets", l.offsets(), "t-0:5 t-1:7")
	})
}

// The next coordinator initializes the partition again, and must keep the offset.
func TestAlterShareOffsetsAcrossAFailOver(t *testing.T) {
	shareBubble(t, func(l *shareLab) {
		l.states.set(nil, true)
		result := make(chan error, 1)
		go func() { result <- l.alter("t", 0, 5) }()
		synctest.Wait()
		l.failOver()
		is(t, "alter", <-result, kerr.NotCoordinator)
		l.same("withdrawn requests", l.states.withdrawn, []state.Key{l.key("t", 0)})
		l.states.set(nil, false)
		l.beat("3 t[0 1]", "a", 0, "t")
		l.same("offsets", l.offsets(), "t-0:5 t-1:-1")
	})
}

func TestDeleteShareOffsetsAndGroup(t *testing.T) {
	shareBubble(t, func(l *shareLab) {
		ctx := l.t.Context()
		l.setTopic("u", 1)
		l.setTopic("unused", 1)
		topicT, unused := l.key("t", 0).TopicID, l.key("unused", 0).TopicID
		l.beat("3 t[0 1] u[0]", "a", 0, "t", "u")
		_, err := l.shares.DeleteOffsets(ctx, l.group, []protocol.TopicID{topicT})
		is(t, "delete offsets with members", err, kerr.NonEmptyGroup)
		is(t, "delete with members", l.c.DeleteGroup(l.group), kerr.NonEmptyGroup)
		l.beat("-1", "a", -1)
		failed, err := l.shares.DeleteOffsets(ctx, l.group, []protocol.TopicID{topicT, unused, topicT})
		is(t, "delete offsets", err, nil)
		is(t, "topic t", failed[topicT], nil)
		is(t, "unused topic", failed[unused], kerr.UnknownTopicOrPartition)
		l.same("offsets and states", fmt.Sprint(l.offsets(), " ", l.stateCount()), "u-0:-1 1")

		// The next coordinator completes a deletion that has failed.
		l.states.set(kerr.CoordinatorNotAvailable, false)
		is(t, "delete", l.shares.Delete(ctx, l.group), kerr.CoordinatorNotAvailable)
		l.states.set(nil, false)
		l.failOver()
		l.same("states", l.stateCount(), 0)

		is(t, "alter", l.alter("t", 0, 5), nil)
		is(t, "delete", l.shares.Delete(ctx, l.group), nil)
		l.failOver()
		list, _ := l.c.List()
		l.same("groups and states", fmt.Sprint(list, l.stateCount()), "[] 0")
		is(t, "delete again", l.shares.Delete(ctx, l.group), kerr.GroupIDNotFound)
	})
}

func TestDeletionOfAShareGroupWaitsForItsTombstones(t *testing.T) {
	for name, test := range map[string]struct {
		refusal error // of the tombstones
		then    func(*shareLab)
		want    error
	}{
		"the replicas get them": {then: func(l *shareLab) { l.log.Acknowledge(nil, false) }},
		"the replicas are late": {then: func(*shareLab) { time.Sleep(time.Minute) }, want: kerr.CoordinatorNotAvailable},
		"the leader changes":    {then: func(l *shareLab) { l.follows(0, l.epoch+1) }, want: kerr.NotCoordinator},
		"the disk fails":        {refusal: kerr.KafkaStorageError, want: kerr.NotCoordinator},
	} {
		shareBubble(t, func(l *shareLab) {
			is(l.t, "alter", l.alter("t", 0, 5), nil)
			l.states.set(nil, true)
			result := make(chan error, 1)
			go func() { result <- l.shares.Delete(l.t.Context(), l.group) }()
			synctest.Wait() // only the tombstones are left to write
			l.awaitsReplicas.Store(true)
			l.log.Hold(true)
			l.log.Refuse(test.refusal)
			l.states.set(nil, false)
			if test.then != nil {
				l.same(name+": early responses", len(result), 0)
				test.then(l)
			}
			is(l.t, name, <-result, test.want)
		})
	}
}

// The memory that share groups count is about what they take on the heap.
func TestShareMemorySize(t *testing.T) {
	race.Skip(t, "it measures memory")
	if isolate.Rerun(t) {
		return
	}
	for _, members := range []int{1, 30} {
		shareBubble(t, func(l *shareLab) {
			l.setTopic("t", 60)
			l.log.Discard = true
			l.leads(1, 1)
			synctest.Wait()
			before := pools.LiveHeap()
			for i := range 600 / members {
				l.group = fmt.Sprint("group-", i)
				for m := range members {
					is(t, "join", (<-l.send(fmt.Sprint("a-member-with-the-number-", m), 0, "t")).Err, nil)
				}
				l.states.mu.Lock()
				l.states.states = map[state.Key]state.Summary{}
				l.states.mu.Unlock()
			}
			if took, counted := int(pools.LiveHeap()-before), l.c.Stats().Bytes; counted < took*6/10 || counted > 2*took {
				t.Errorf("groups of %d members take %d bytes, but %d are counted", members, took, counted)
			}
			runtime.KeepAlive(l)
		})
	}
}

// A partition that a request names many times takes one call of the share coordinator. Its last offset counts.
func TestRepeatedSharePartitions(t *testing.T) {
	shareBubble(t, func(l *shareLab) {
		topic, _ := l.world.view.Snapshot().Topic("t")
		var offsets []ShareOffset
		for i := range 100 {
			offsets = append(offsets, ShareOffset{Topic: "t", TopicID: topic.ID, Partition: int32(i % 2), Offset: int64(i)})
		}
		is(t, "alter", l.shares.AlterOffsets(context.Background(), l.group, offsets), nil)
		summaries, err := l.shares.Summaries(context.Background(), l.group, offsets)
		if _, calls := l.states.all(); err != nil || calls != 4 || len(summaries) != len(offsets) {
			t.Fatalf("%d calls and %d summaries, error %v; want 4 and 100", calls, len(summaries), err)
		}
		for i, s := range summaries {
			if want := int64(98 + i%2); s.StartOffset != want {
				t.Errorf("summary %d has the start offset %d, want %d", i, s.StartOffset, want)
			}
		}
	})
}
