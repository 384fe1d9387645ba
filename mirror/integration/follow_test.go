package integration

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// turnTo gives the former source the mirror "old", which leads to the former target.
func (s *site) turnTo(other *site) {
	s.must(os.WriteFile(filepath.Join(s.properties[mirrorconfig.SourcesDir], "old.properties"), []byte("bootstrap.servers="+other.address), 0o600))
	s.follow(other)
}

func (s *site) follower() *mirrors.Follow {
	return &mirrors.Follow{Command: mirrors.Command{Client: s.client, Mirror: "old", Patience: time.Minute}}
}

func (s *site) plan() *mirrors.FollowPlan {
	s.Helper()
	plan, err := s.follower().Plan(s.Context())
	s.must(err)
	return plan
}

// fork is what a comparison of two logs finds: the target's records from offset to end are not in the source.
type fork struct {
	offset, end int64
	refusal     string // how the reason begins why they cannot be truncated; "" if they can
}

// followAgain lets t follow, and checks the forks that the comparison finds. Without an argument, there must be none.
func (s *site) followAgain(want ...fork) []mirrors.Fork {
	s.Helper()
	plan := s.plan()
	s.must(plan.Refused.Err())
	s.must(s.follower().Begin(s.Context(), plan))
	_, forks, err := s.follower().Compare(s.Context(), plan.Names())
	s.must(err)
	matches := func(got mirrors.Fork, want fork) bool {
		sameRefusal := strings.HasPrefix(got.Refusal, want.refusal) && (got.Refusal == "") == (want.refusal == "")
		return got.Offset == want.offset && got.End == want.end && sameRefusal
	}
	if !slices.EqualFunc(forks, want, matches) {
		s.Fatalf("the forks are %+v, want %+v", forks, want)
	}
	return forks
}

func (s *site) finishTruncation() {
	s.Helper()
	s.must(s.follower().FinishTruncation(s.Context(), []string{"t"}))
}

func (s *site) discard(forks []mirrors.Fork) {
	s.Helper()
	s.must(s.follower().BeginTruncation(s.Context(), forks))
	s.finishTruncation()
}

func (s *site) expectCopyOf(other *site) {
	s.Helper()
	rounds()
	if s.expect(mirrorstatus.Following, 0, other.log().EndOffset()); !bytes.Equal(s.segment(), other.segment()) {
		s.Error("the bytes differ")
	}
}

func (s *site) failsWith(err error, part string) {
	s.Helper()
	if err == nil || !strings.Contains(err.Error(), part) {
		s.Fatalf("got %v, want %q", err, part)
	}
}

// fencer returns a switch with a fence.
func (s *site) fencer(source *site) *mirrors.Switch {
	s.Helper()
	sw := s.switcher()
	var err error
	sw.Fence, _, err = mirrors.NewFence(s.Context(), source.client, s.mirror())
	s.must(err)
	return sw
}

func TestMirrorGoesBackAndForthWithFences(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		target.follow(source)
		source.turnTo(target)
		source.failsWith(source.plan().Refused, "the source's topic is following")
		for range 3 {
			last := make(chan int64)
			go func() {
				for acknowledged := int64(-1); ; time.Sleep(300 * time.Millisecond) {
					offset, err := source.send(record.NewBuilder(), "a")
					if err != nil {
						last <- acknowledged
						return
					}
					acknowledged = offset
				}
			}()
			time.Sleep(time.Second)
			s := target.fencer(source)
			before, err := s.AwaitComplete(t.Context(), 0, time.Minute)
			target.must(err)
			target.failOver()
			if next, err := target.send(record.NewBuilder(), "b"); next != <-last+1 || err != nil {
				t.Fatalf("the next record has offset %d: %v", next, err)
			}
			target.must(s.Verify(t.Context(), before))
			target.failsWith(target.plan().Refused, "the source's topic is fenced")
			source.followAgain()
			source.expectCopyOf(target)
			target.must(target.switcher().Verify(t.Context(), before)) // copies of its own records do not count
			source, target = target, source
		}
		if id := target.producerID(nil); id < 1<<52 {
			t.Errorf("the first cluster hands out the producer id %d", id)
		}
		source.must(source.trim(-1))
		rounds()
		source.must(source.mirror().UncopiedRecords().Err())
		target.failOver()
		target.write("both take writes")
		rounds()
		source.failsWith(source.mirror().UncopiedRecords(), "only the source has 1 offset")
	})
}

func TestMirrorFenceIsRemoved(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		simulator.CreateTopic(t, source.client, "t2", 1, nil)
		source.must(admin.TopicResource("t2").Alter(t.Context(), source.client, []admin.Property{{Name: mirrorconfig.TopicState, Value: string(mirrorconfig.Fenced)}}, nil))
		idempotent := func() *record.Builder { return record.NewBuilder().SetProducer(77, 0, 0) }
		_, err := source.send(idempotent(), "a")
		source.must(err)
		producer, err := source.begin("shop")
		source.must(err)
		target.follow(source)
		s := target.fencer(source)
		before, err := s.AwaitComplete(t.Context(), time.Second, 5*time.Second)
		target.failsWith(err, "a transaction is open")
		if _, err := source.send(record.NewBuilder(), "a"); !errors.Is(err, kerr.PolicyViolation) {
			t.Errorf("a fenced topic responds with %v", err)
		}
		source.must(producer.EndTransaction(t.Context(), kgo.TryCommit))
		for range 2 { // the second producer aborts the transaction of the first
			_, err := source.begin("late")
			source.failsWith(err, "POLICY_VIOLATION")
		}
		if offset, err := source.send(idempotent(), "a"); offset != 0 || err != nil {
			t.Errorf("the retry of a batch from before the fence gets %d, %v", offset, err)
		}
		rounds()
		target.expect(mirrorstatus.Following, 0, 3)
		removed, kept, err := s.Unfence(t.Context())
		if err != nil || !slices.Equal(removed, []string{"t"}) || !slices.Equal(kept, []string{"t2"}) {
			t.Errorf("removed %v, kept %v: %v", removed, kept, err)
		}
		target.failOver()
		target.failsWith(s.Verify(t.Context(), before), "t-0: broker 1 of the source does not obey the fence")
		source.write("b")

		target.must(target.set(mirrorconfig.TopicState, string(mirrorconfig.Fenced)))
		target.must(admin.TopicResource("t").Alter(t.Context(), target.client, nil, []string{mirrorconfig.TopicState}))
		if state := target.mirror().Topics[0].State; state != mirrorconfig.Promoted {
			t.Errorf("a promoted topic is %q after its fence", state)
		}
	})
}

func TestMirrorFencesOnlyWithASmallLag(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		for range 20 {
			source.write(strings.Repeat("x", 40_000))
		}
		target.properties[mirrorconfig.BytesPerSecond] = "10000"
		target.continueOn(target.host)
		target.follow(source)
		_, err := target.fencer(source).AwaitComplete(t.Context(), time.Second, 20*time.Second)
		target.failsWith(err, "before the source gets its fence")
		source.write("a")
	})
}

func TestMirrorDiscardsBehindTheFork(t *testing.T) {
	withSites(t, nil, func(t *testing.T, old, next *site) {
		old.write("a")
		next.follow(old)
		next.failOver()
		next.write("p", "q", "r", "s", "t")
		old.write("b")
		producer, err := old.begin("shop")
		old.must(err)
		old.commit(2)
		_, err = old.admin.AlterShareGroupOffsets(t.Context(), "workers", offsetOfT(2))
		old.must(err)
		old.turnTo(next)
		old.followAgain(fork{offset: 1, end: 3})
		old.must(producer.EndTransaction(t.Context(), kgo.TryCommit))
		if rounds(); old.log().LastStableOffset() != 4 {
			t.Fatal("a read_committed consumer cannot save the records")
		}
		forks := old.followAgain(fork{offset: 1, end: 4})

		member := old.host.Client(t, kgo.SeedBrokers(old.address), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		rounds()
		err = old.follower().BeginTruncation(t.Context(), forks)
		member.Close()
		old.failsWith(err, "has members")
		old.failsWith(old.set(mirrorconfig.TopicState, string(mirrorconfig.Discarding)), "instead of partition:offset")
		old.expect(mirrorstatus.Diverged, 0, 4)

		leadership, _ := old.broker.Parts().Replicas.Leading(old.log().Partition())
		old.must(old.follower().BeginTruncation(t.Context(), forks))
		rounds()
		if _, err := leadership.Log(); err == nil {
			t.Error("the log has shrunk within a leadership")
		}
		old.continueOn(old.host)
		rounds()
		old.expect(mirrorstatus.Discarded, 0, 1)
		_, err = old.switcher().AwaitComplete(t.Context(), 0, time.Minute)
		old.failsWith(err, "it is discarding")
		old.failsWith(old.set(mirrorconfig.TopicState, string(mirrorconfig.Following)), "Only a mirror sets")
		expectGroupsAtFork := func() {
			t.Helper()
			for _, g := range []admin.Group{{Name: "g"}, {Name: "workers", Type: admin.ShareGroup}} {
				if offsets, err := admin.GroupOffsets(t.Context(), old.admin, g); offsets["t"][0].At != 1 {
					t.Errorf("%s has %+v, %v", g.Name, offsets, err)
				}
			}
		}
		expectGroupsAtFork() // a fail-over could come now
		old.commit(3)
		old.finishTruncation()
		old.expectCopyOf(next)
		expectGroupsAtFork()
		old.failsWith(old.follower().BeginTruncation(t.Context(), forks), "not diverged")
	})
}

func TestMirrorFollowsAgainAfterDrills(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		target.follow(source)
		for end := range 2 {
			target.failOver()
			target.write("drill")
			source.write("real")
			target.discard(target.followAgain(fork{offset: int64(end), end: int64(end) + 1}))
			target.expectCopyOf(source)
		}
	})
}

func TestMirrorDiscardsOnlyIfTheLogsBecomeEqual(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a")
		shorter, other := source.host.AfterKill(t), source.host.AfterKill(t)
		source.write("b")
		source.write("c")
		target.follow(source)
		source.continueOn(other)
		source.write("x")
		rounds()
		target.followAgain(fork{offset: -1, end: 3, refusal: "the logs differ within one leader epoch"})
		source.continueOn(shorter)
		target.discard(target.followAgain(fork{offset: 1, end: 3}))
		source.write("y")
		target.expectCopyOf(source)

		target.failOver()
		target.write("d")
		target.write("e")
		target.must(target.trim(3))
		target.followAgain(fork{offset: 3, end: 4, refusal: "both logs have no record in common"})
		target.failOver()
		source.write("p", "q", "r")
		source.must(source.trim(4))
		target.failsWith(target.plan().Refused, "only this cluster has the offsets 3 to 3")
		source.deleteTopic()
		rounds()
		simulator.CreateTopic(t, source.client, "t", 1, nil)
		target.failsWith(target.plan().Refused, "another id")
	})
}

func TestMirrorKeepsAForkThatTheCleanerMayHavePassed(t *testing.T) {
	withSites(t, map[string]string{"cleanup.policy": "compact", "segment.bytes": "100"}, func(t *testing.T, source, target *site) {
		source.write("k")
		target.follow(source)
		target.failOver()
		target.write("k")
		if target.followAgain(fork{offset: 1, end: 2}); !target.log().Compactor.Paused() {
			t.Error("the cleaner could pass the fork now")
		}
		target.failOver()
		target.write("k")
		target.followAgain(fork{offset: 1, end: 3, refusal: "the cleaner may have passed the fork"})
	})
}

func TestMirrorDiscardsWhatAQueueHasFinished(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		finishAllButFirst := func() (offsets []int64) {
			worker := target.host.Client(t, kgo.ShareGroup("g"), kgo.ConsumeTopics("t"))
			defer worker.Close()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			jobs := worker.PollFetches(ctx).Records()
			for _, job := range jobs {
				if offsets = append(offsets, job.Offset); job.Offset > 0 {
					worker.MarkAcks(kgo.AckAccept, job)
				}
			}
			target.must(worker.FlushAcks(ctx))
			return offsets
		}
		source.write("a")
		target.follow(source)
		target.failOver()
		target.write("drill")
		target.startQueueAt(0)
		before := finishAllButFirst()
		target.expectQueue(0)
		source.write("real")
		target.discard(target.followAgain(fork{offset: 1, end: 2}))
		target.expectCopyOf(source)
		after := finishAllButFirst()
		if both := []int64{0, 1}; !slices.Equal(before, both) || !slices.Equal(after, both) {
			t.Errorf("the workers have got the offsets %v before the truncation and %v after it, want %v each time", before, after, both)
		}
	})
}

// The source goes on in the epoch of the discarded record. So a replica that missed the truncation would keep it for good.
func TestMirrorDiscardsOnAllReplicas(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		source, members := newClusterSites(t, nil)
		target, away := members[1], members[2]
		simulator.CreateTopic(t, source.client, "t", 1, nil)
		source.write("a")
		shorter := source.host.AfterKill(t)
		source.write("b")
		target.follow(source, mirrorconfig.ReplicationFactor, "2")
		source.continueOn(shorter)
		rounds()
		forks := target.followAgain(fork{offset: 1, end: 2})

		away.stop()
		f := target.follower()
		f.Discard = true
		_, _, err := f.Compare(t.Context(), []string{"t"})
		target.failsWith(err, "broker 2 does not report")
		target.must(f.BeginTruncation(t.Context(), forks))
		source.write("x")
		target.failsWith(f.FinishTruncation(t.Context(), []string{"t"}), "have not truncated their replicas yet: 2")
		away.start()
		target.finishTruncation()
		target.expectCopyOf(source)
		away.expectCopyOf(source)
		if files := away.broker.Parts().Store.Directories.AsideFiles(); len(files) > 0 {
			t.Errorf("discarded records were set aside: %+v", files)
		}
	})
}

func TestMirrorDrillLeavesNoTrace(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a", "b", "c", "d")
		source.startQueueAt(2)
		target.follow(source)
		target.expectQueue(2)
		target.failOver()
		target.startQueueAt(4)
		target.must(target.trim(1))
		target.followAgain()
		target.expectQueue(2)
		target.expectObstacle("only the source has the offsets before 1")
		target.deleteTopic()
		rounds()
		target.expectQueue(2)
		target.expectObstacle("")
	})
}

func TestMirrorNamesOffsetsThatTheSourceLacks(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a")
		_, err := source.admin.CreatePartitions(t.Context(), 1, "t")
		source.must(err)
		rounds()
		source.must(source.admin.CommitAllOffsets(t.Context(), "g", kadm.Offsets{"t": {1: {}}}))
		target.follow(source)
		before := target.mirror().AheadNote()
		target.commit(1)
		if rounds(); before != nil || target.mirror().AheadNote() == nil {
			t.Errorf("the notes are %q, and then %q", before, target.mirror().AheadNote())
		}
	})
}

// Another command has promoted the topic, and this one cannot see that.
func TestFenceStaysIfThePromotionIsUnknown(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		target.follow(source)
		s := target.fencer(source)
		_, err := s.AwaitComplete(t.Context(), 0, time.Minute)
		target.must(err)
		target.failOver()
		target.stop()
		s.Client = target.host.Client(t, kgo.SeedBrokers(target.address))
		defer s.Client.Close()
		removed, kept, err := s.Unfence(t.Context())
		if err == nil || len(removed) > 0 || !slices.Equal(kept, []string{"t"}) {
			t.Errorf("removed %v, kept %v: %v", removed, kept, err)
		}
		_, err = source.send(record.NewBuilder(), "a")
		source.failsWith(err, "POLICY_VIOLATION")
	})
}
