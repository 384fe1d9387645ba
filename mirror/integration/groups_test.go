package integration

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/groupconfig"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

func (s *site) commitFor(group string, offset int64) {
	s.Helper()
	s.must(s.admin.CommitAllOffsets(s.Context(), group, offsetOfT(offset)))
}

// expectOffsets checks the offsets of groups in t-0. −1 means none.
func (s *site) expectOffsets(want map[string]int64) {
	s.Helper()
	got := map[string]int64{}
	for group := range want {
		all, err := s.admin.FetchOffsets(s.Context(), group)
		if !errors.Is(err, kerr.GroupIDNotFound) {
			s.must(err)
		}
		got[group] = -1
		if o, exists := all.Lookup("t", 0); exists {
			got[group] = o.At
		}
	}
	if !maps.Equal(got, want) {
		s.Fatalf("the offsets are %v, want %v", got, want)
	}
}

// join gives a group a member that commits nothing.
func (s *site) join(group string) *kgo.Client {
	member := s.host.Client(s.T, kgo.SeedBrokers(s.address), kgo.ConsumerGroup(group), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
	s.Cleanup(member.Close)
	rounds()
	return member
}

// whileDown restarts the site, and calls f in between.
func (s *site) whileDown(f func()) {
	s.stop()
	f()
	s.start()
	rounds()
}

// finishJobs lets a worker of the queue g finish the jobs from an offset on. It returns the offsets of all that it has got.
func (s *site) finishJobs(from int64) (got []int64) {
	s.Helper()
	worker := s.host.Client(s.T, kgo.SeedBrokers(s.address), kgo.ShareGroup("g"), kgo.ConsumeTopics("t"))
	defer worker.Close()
	ctx, cancel := context.WithTimeout(s.Context(), 30*time.Second)
	defer cancel()
	for _, job := range worker.PollFetches(ctx).Records() {
		got = append(got, job.Offset)
		if job.Offset >= from {
			worker.MarkAcks(kgo.AckAccept, job)
		}
	}
	s.must(worker.FlushAcks(s.Context()))
	return got
}

func (s *site) offsetsLogEnd() int64 {
	log, _ := s.broker.Parts().Store.Log(protocol.TopicPartition{Topic: protocol.ConsumerOffsetsTopic})
	return log.EndOffset()
}

func (s *site) copiedGroups() []string { return s.broker.Parts().Coordinators.Groups.CopiedGroups()[0] }

// enter asks for a state of t.
func (s *site) enter(state mirrorconfig.State) {
	s.Helper()
	s.must(s.set(mirrorconfig.TopicState, string(state)))
	rounds()
}

func (s *site) refreshed() mirrorstatus.Round {
	return s.broker.Parts().Mirrors.Refresh(s.Context(), "old")
}

func TestMirrorFollowsAResetAcrossARestart(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write(strings.Split("abcdefghi", "")...)
		for _, group := range []string{"reset", "moved", "moved-unseen"} {
			source.commitFor(group, 7)
		}
		source.startQueueAt(7)
		target.follow(source)
		target.expectQueue(7)
		target.commitFor("moved", 9)
		target.join("moved-unseen").Close()
		target.commitFor("moved-unseen", 9)
		target.whileDown(func() {
			source.commitFor("reset", 4)
			source.commitFor("moved-unseen", 8)
			source.startQueueAt(4)
		})
		target.expectOffsets(map[string]int64{"reset": 4, "moved": 9, "moved-unseen": 9})
		target.expectQueue(4)

		before := target.offsetsLogEnd()
		if rounds(); target.offsetsLogEnd() != before {
			t.Error("rounds without a change write records")
		}
	})
}

// The coordinator dies when the queue has its new start offset, and the copy is not complete.
func TestMirrorSetsAQueueBackAfterACrashInItsCopy(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a", "b", "c")
		source.startQueueAt(1)
		target.follow(source)
		target.expectQueue(1)
		source.startQueueAt(3)
		target.expectQueue(3)
		log, _ := target.broker.Parts().Store.Log(protocol.TopicPartition{Topic: protocol.ConsumerOffsetsTopic})
		target.must(log.TruncateTo(log.EndOffset() - 1))
		target.whileDown(func() { source.startQueueAt(1) })
		target.expectQueue(1)
	})
}

func TestMirrorWithoutCopiesSetsBackOnlyGroupsAtTheSource(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a", "b", "c")
		target.follow(source, mirrorconfig.Groups, "")
		for _, group := range []string{"idle", "active"} {
			source.commitFor(group, 1)
			target.commitFor(group, 3)
		}
		source.join("active")
		target.follow(source, mirrorconfig.Groups, ".*")
		target.expectOffsets(map[string]int64{"idle": 3, "active": 1})
		if note := target.mirror().AheadNote(); len(note) != 1 || !strings.HasSuffix(note[0], ": idle") {
			t.Errorf("the note is %q", note)
		}
	})
}

func TestRetentionOfCopiedOffsetsBeginsAtTheSwitch(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		target.properties["offsets.retention.check.interval.ms"] = "5000"
		target.restartWith("offsets.retention.minutes", "1")
		source.write("a")
		for _, group := range []string{"idle", "tried", "gone"} {
			source.commitFor(group, 1)
		}
		target.follow(source)
		target.commitFor("own", 1)
		target.join("tried").Close()
		_, err := source.admin.DeleteGroup(t.Context(), "gone")
		source.must(err)
		rounds()
		source.stop()
		time.Sleep(70 * time.Second)
		before := target.offsetsLogEnd()
		target.continueOn(target.host)
		time.Sleep(70 * time.Second)
		kept := map[string]int64{"idle": 1, "tried": 1, "gone": 1, "own": -1}
		target.expectOffsets(kept)
		if target.offsetsLogEnd() != before {
			t.Error("the offsets are written again")
		}

		target.failOver()
		target.whileDown(func() {})
		target.whileDown(func() {})
		time.Sleep(30 * time.Second)
		target.expectOffsets(kept)
		time.Sleep(50 * time.Second)
		target.expectOffsets(map[string]int64{"idle": -1, "tried": -1, "gone": -1})
		if left := target.copiedGroups(); len(left) > 0 {
			t.Errorf("copies of %v are left", left)
		}
	})
}

func TestGroupsThatTheSourceHasDeletedExpire(t *testing.T) {
	if testing.Short() {
		t.Skip("it simulates more than an hour")
	}
	withSites(t, nil, func(t *testing.T, source, target *site) {
		target.restartWith("offsets.retention.minutes", "1")
		source.write("a")
		source.commitFor("idle", 1)
		source.commitFor("gone", 1)
		target.follow(source)
		_, err := source.admin.DeleteGroup(t.Context(), "gone")
		source.must(err)
		time.Sleep(55 * time.Minute)
		target.expectOffsets(map[string]int64{"idle": 1, "gone": 1})
		time.Sleep(20 * time.Minute)
		target.expectOffsets(map[string]int64{"idle": 1, "gone": -1})
	})
}

func TestCopiesEndWithTheirGroupTopicOrMirror(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		expect := func(want ...string) {
			t.Helper()
			target.whileDown(func() {})
			if got := slices.Sorted(slices.Values(target.copiedGroups())); !slices.Equal(got, want) {
				t.Fatalf("%v have copies, want %v", got, want)
			}
		}
		simulator.CreateTopic(t, source.client, "t2", 1, nil)
		source.commitFor("deleted", 0)
		source.commitFor("left-out", 0)
		source.commitFor("stays", 0)
		source.startQueueAt(0)
		source.must(source.admin.CommitAllOffsets(t.Context(), "other", kadm.Offsets{"t2": {0: {}}}))
		target.follow(source)
		expect("deleted", "g", "left-out", "other", "stays")
		source.stop()
		target.follow(target, mirrorconfig.ClusterID, target.mirror().Settings[mirrorconfig.ClusterID], mirrorconfig.Groups, "deleted|g|other|stays")
		_, err := target.admin.DeleteGroup(t.Context(), "deleted")
		target.must(err)
		_, err = target.admin.DeleteTopic(t.Context(), "t2")
		target.must(err)
		rounds()
		expect("g", "stays")
		target.failOver()
		target.must(mirrors.Delete(t.Context(), target.client, target.mirror()))
		rounds()
		expect()
		target.expectOffsets(map[string]int64{"left-out": 0, "stays": 0})
	})
}

func TestEndOfADrillRestoresGroupsWithoutTheSource(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		simulator.CreateTopic(t, source.client, "other", 1, nil)
		source.write("a", "b", "c", "d")
		for _, group := range []string{"tried", "reset", "deleted", "busy"} {
			source.commitFor(group, 2)
		}
		source.must(source.admin.CommitAllOffsets(t.Context(), "lacks", kadm.Offsets{"other": {0: {}}}))
		source.startQueueAt(1)
		source.configureQueue(groupconfig.DeliveryLimit, "7")
		target.follow(source)
		target.enter(mirrorconfig.DrillStarting)

		source.write("e", "f")
		source.commitFor("reset", 1)
		source.commitFor("new", 6)
		target.write("drill")
		for _, group := range []string{"tried", "lacks", "own"} {
			target.commitFor(group, 5)
		}
		_, err := target.admin.DeleteGroup(t.Context(), "deleted")
		target.must(err)
		target.configureQueue(groupconfig.DeliveryLimit, "3")
		target.finishJobs(2)
		if q := target.expectQueue(1); q.DeliveryLimit != 3 {
			t.Errorf("the queue has lost its setting in the drill: %+v", q)
		}
		target.expectOffsets(map[string]int64{"tried": 5, "reset": 2, "deleted": -1, "new": -1, "lacks": 5})
		if listed, err := target.admin.ListGroups(t.Context()); err != nil || slices.Contains(listed.Groups(), "new") {
			t.Errorf("the groups are %v, %v", listed.Groups(), err)
		}

		source.stop()
		target.whileDown(func() {})
		member := target.join("busy")
		target.enter(mirrorconfig.DrillEnding)
		if r := target.refreshed(); len(r.Restored) > 0 || !strings.Contains(r.RestoreError, "busy: it has members") {
			t.Fatalf("got %v and %q", r.Restored, r.RestoreError)
		}
		member.Close()
		if r := target.refreshed(); !slices.Equal(r.Restored, []int32{0}) || r.RestoreError != "" {
			t.Fatalf("got %v and %q", r.Restored, r.RestoreError)
		}
		back := []admin.Property{{Name: mirrorconfig.TopicState, Value: string(mirrorconfig.Following)}}
		target.must(admin.TopicResource("t").Alter(t.Context(), target.client, back, []string{mirrorconfig.TopicForks}))
		target.whileDown(func() {})
		target.expectOffsets(map[string]int64{"tried": 2, "reset": 1, "deleted": 2, "busy": 2, "new": 4, "lacks": -1, "own": 5})
		if q := target.expectQueue(1); q.DeliveryLimit != 7 {
			t.Errorf("the queue has kept the setting of the drill: %+v", q)
		}
		if got := target.finishJobs(0); !slices.Equal(got, []int64{1, 2, 3}) {
			t.Errorf("the worker has got %v", got)
		}
	})
}

func TestDrillRemembersNoOffsetOfAReplacedTopic(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a", "b")
		source.commit(2)
		target.follow(source)
		target.enter(mirrorconfig.DrillStarting)
		source.deleteTopic()
		rounds()
		simulator.CreateTopic(t, source.client, "t", 1, nil)
		source.commit(0)
		rounds()
		target.enter(mirrorconfig.DrillEnding)
		target.expectOffsets(map[string]int64{"g": 2})
	})
}

func TestGroupsFollowAgainAfterAFailoverAndARestart(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a", "b", "c")
		source.commitFor("old", 1)
		target.follow(source)
		target.failOver()
		source.commitFor("new", 2)
		target.commitFor("old", 3)
		target.commitFor("new", 3)
		plan := target.plan()
		target.must(target.follower().Begin(t.Context(), plan))
		target.whileDown(func() {})
		target.expectOffsets(map[string]int64{"old": 1, "new": 2})
	})
}

func TestResetFollowsOnTheFirstWayBack(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a", "b", "c")
		source.commit(3)
		target.follow(source)
		target.failOver()
		target.commit(1)
		source.turnTo(target)
		source.followAgain()
		rounds()
		source.expectOffsets(map[string]int64{"g": 1})
	})
}

func TestQueueWithoutWorkersKeepsItsBacklog(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a", "b")
		source.configureQueue(groupconfig.AutoOffsetReset, "earliest")
		target.follow(source)
		rounds()
		target.expectObstacle("")
		target.failOver()
		if got := target.finishJobs(0); len(got) != 2 {
			t.Errorf("the worker has got %v", got)
		}
	})
}

func TestMirrorNamesQueuesWithoutAStartOffset(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		expect := func(want bool) {
			t.Helper()
			rounds()
			notes := strings.Join(target.mirror().Notes(), "\n")
			if strings.Contains(notes, "no start offset") != want {
				t.Fatalf("the notes are %q", notes)
			}
		}
		source.startQueueAt(-1)
		target.follow(source)
		expect(false)
		source.write("a")
		expect(true)
		source.configureQueue(groupconfig.AutoOffsetReset, "earliest")
		expect(false)
		source.configureQueue(groupconfig.AutoOffsetReset, "latest")
		expect(true)
		target.startQueueAt(0)
		expect(false)
	})
}

func TestQueueThatHasMovedGetsAChangeDuringARestart(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a")
		source.startQueueAt(0)
		target.follow(source)
		target.finishJobs(0)
		rounds()
		target.configureQueue(groupconfig.Paused, "true")
		target.whileDown(func() { source.configureQueue(groupconfig.DeliveryLimit, "7") })
		if q := target.expectQueue(1); q.DeliveryLimit != 7 || !q.Paused {
			t.Errorf("got %+v", q)
		}
	})
}
