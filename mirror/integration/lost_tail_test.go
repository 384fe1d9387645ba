package integration

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// notDurable lets a power failure take acknowledged records.
var notDurable = map[string]string{"gracchus.durable": "false"}

// afterLosingTail returns the host after a power failure that leaves only these bytes of t-0. The internal topics lose nothing.
func (s *site) afterLosingTail(kept []byte) *simulator.Host {
	s.Helper()
	for _, topic := range []string{protocol.ConsumerOffsetsTopic, "__share_group_state", "__transaction_state"} {
		if log, found := s.broker.Parts().Store.Log(protocol.TopicPartition{Topic: topic}); found {
			s.must(log.Flusher.Sync(log.EndOffset()))
		}
	}
	h := s.host.AfterPowerLoss(s.T, rand.New(rand.NewPCG(1, 1)))
	s.must(h.Disk.MkdirAll("/a/t-0", 0o755))
	s.must(vfs.WriteFile(h.Disk, firstSegment, kept, true))
	return h
}

func (s *site) stopLosingTail(kept []byte) {
	s.Helper()
	h := s.afterLosingTail(kept)
	s.stop()
	s.host = h
}

func (s *site) loseTail(kept []byte) {
	s.Helper()
	s.stopLosingTail(kept)
	s.start()
	rounds()
}

// losses returns the reports about t.
func (s *site) losses() []replicastatus.Loss {
	s.Helper()
	all, err := s.broker.Parts().Losses.List(s.Context())
	s.must(err)
	return slices.DeleteFunc(all, func(l replicastatus.Loss) bool { return l.Topic != "t" || l.Kind != replicastatus.LostRecords })
}

func (s *site) expectLoss(from, to, committed int64) {
	s.Helper()
	got := s.losses()
	if len(got) != 1 || got[0].From != from || got[0].To != to || got[0].Committed != committed || got[0].Cause != replicastatus.PowerFailure {
		s.Fatalf("the losses are %+v, want one from %d to %d, committed up to %d", got, from, to, committed)
	}
}

func (s *site) expectNoLoss() {
	s.Helper()
	if got, listed := s.losses(), s.log().Config().MirrorLost; len(got) > 0 || len(listed) > 0 {
		s.Fatalf("the losses are %+v, and the topic lists %+v", got, listed)
	}
}

// reader returns a consumer of committed records that begins at an offset, and would start again after an error.
func (s *site) reader(at kgo.Offset) *kgo.Client {
	return s.host.Client(s.T, kgo.SeedBrokers(s.address), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: at}}))
}

// expectKeys checks what a consumer gets within some seconds.
func (s *site) expectKeys(consumer *kgo.Client, want string) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), 20*time.Second)
	defer cancel()
	var got []string
	for ctx.Err() == nil {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Key)) })
	}
	if strings.Join(got, " ") != want {
		s.Fatalf("a consumer gets %q, want %q", got, want)
	}
}

func (s *site) expectAllKeys(want string) {
	s.Helper()
	consumer := s.reader(kgo.NewOffset().AtStart())
	defer consumer.Close()
	s.expectKeys(consumer, want)
}

// withShortCopy runs a test in which the target has copied a, b and c, and has then lost b and c. The source is down. The group h
// and the queue g had finished all three.
func withShortCopy(t *testing.T, test func(t *testing.T, source, target *site, limit int64)) {
	withSitesOf(t, notDurable, nil, func(t *testing.T, source, target *site) {
		source.write("a")
		kept := source.segment()
		source.write("b")
		source.write("c")
		source.commitFor("h", 3)
		source.startQueueAt(3)
		target.follow(source)
		target.expectQueue(3)
		source.stop()
		target.loseTail(kept)
		target.expect(mirrorstatus.Retrying, 0, 1)
		limit := target.log().Config().MirrorLost[0].Limit
		if limit <= 3 || len(target.losses()) > 0 {
			t.Fatalf("the limit is %d, and the losses are %+v", limit, target.losses())
		}
		test(t, source, target, limit)
	})
}

func TestMirrorCopiesItsLostTailAgain(t *testing.T) {
	withShortCopy(t, func(t *testing.T, source, target *site, _ int64) {
		target.losePower() // the first failure must not be forgotten
		plain, withEpoch := target.reader(kgo.NewOffset().At(3)), target.reader(kgo.NewOffset().At(3).WithEpoch(0))
		defer plain.Close()
		defer withEpoch.Close()
		target.expectKeys(plain, "")
		target.expectKeys(withEpoch, "")
		if jobs := target.finishJobs(0); len(jobs) > 0 {
			t.Errorf("the queue delivers %v again", jobs)
		}
		source.start()
		source.write("d")
		target.expectCopyOf(source)
		target.expectKeys(plain, "d")
		target.expectKeys(withEpoch, "d")
		if jobs := target.finishJobs(0); !slices.Equal(jobs, []int64{3}) {
			t.Errorf("the queue delivers %v, want only offset 3", jobs)
		}
		target.expectOffsets(map[string]int64{"h": 3})
		target.expectNoLoss()
		target.failOver()
		target.write("e")
		target.expect(mirrorstatus.Promoted, 0, 5)
	})
}

// The offsets of groups are copied only in the state Following. Before the lost records are back, that would lower them.
func TestPartitionWithALostTailIsNotFollowing(t *testing.T) {
	withShortCopy(t, func(t *testing.T, source, target *site, _ int64) {
		source.start()
		deadline := time.Now().Add(time.Minute)
		for target.mirror().Topics[0].Partitions[0].State != mirrorstatus.Following && time.Now().Before(deadline) {
			time.Sleep(100 * time.Millisecond)
		}
		target.expectNoLoss()
	})
}

func TestFailoverSkipsALostTail(t *testing.T) {
	withShortCopy(t, func(t *testing.T, _, target *site, limit int64) {
		consumer := target.reader(kgo.NewOffset().At(3))
		defer consumer.Close()
		target.failOver()
		target.write("x", "y", "z")
		target.expect(mirrorstatus.Promoted, 0, limit+3)
		target.expectKeys(consumer, "x y z")
		target.expectOffsets(map[string]int64{"h": 3})
		target.expectLoss(1, limit, 3)
		if listed := target.log().Config().MirrorLost; len(listed) > 0 {
			t.Errorf("the promoted topic still lists %+v", listed)
		}
	})
}

func TestDrillSkipsALostTailOnlyWhileItLasts(t *testing.T) {
	withShortCopy(t, func(t *testing.T, source, target *site, limit int64) {
		target.beginDrill()
		target.write("x")
		target.expect(mirrorstatus.Drill, 0, limit+1)
		target.expectLoss(1, limit, 3)
		target.endDrill()
		source.start()
		target.expectCopyOf(source)
	})
}

func TestMirrorReportsALostTailThatTheSourceHasDeleted(t *testing.T) {
	withShortCopy(t, func(t *testing.T, source, target *site, _ int64) {
		target.whileDown(func() {
			source.start()
			source.write("d")
			source.must(source.trim(3))
		})
		target.expect(mirrorstatus.Following, 3, 4)
		target.expectLoss(1, 3, 3)
	})
}

func TestBothClustersLoseTheSameTail(t *testing.T) {
	withSitesOf(t, notDurable, nil, func(t *testing.T, source, target *site) {
		source.write("a")
		kept := source.segment()
		source.write("b")
		target.follow(source)
		target.stopLosingTail(kept)
		source.loseTail(kept)
		next := source.log().EndOffset()
		source.write("c")
		target.start()
		target.expectCopyOf(source)
		target.expectLoss(1, next, 2)
	})
}

// Like Kafka, a source that was set back without a trace uses the offsets again.
func TestMirrorKeepsOutRecordsWithOffsetsThatItHasLost(t *testing.T) {
	withSitesOf(t, notDurable, nil, func(t *testing.T, source, target *site) {
		source.write("a")
		kept, shorter := source.segment(), source.host.AfterKill(t)
		source.write("b")
		target.follow(source)
		source.stop()
		target.loseTail(kept)
		limit := target.log().Config().MirrorLost[0].Limit
		source.continueOn(shorter)
		rounds()
		source.write("x")
		rounds()
		target.expect(mirrorstatus.Diverged, 0, limit)
		target.expectLoss(1, limit, 2)
		target.discard(target.followAgain(fork{offset: 1, end: limit}))
		target.expectCopyOf(source)
	})
}

func TestMirrorKeepsTheTailThatTheSourceHasSkipped(t *testing.T) {
	for name, writesFirst := range map[string]bool{"the source sends its gap": false, "the source sends the next record": true} {
		t.Run(name, func(t *testing.T) {
			withSitesOf(t, notDurable, nil, func(t *testing.T, source, target *site) {
				source.write("a")
				kept := source.segment()
				source.write("b")
				producer, err := source.begin("shop") // its record is lost with b, and stays open here
				source.must(err)
				target.follow(source)
				producer.Close()
				target.whileDown(func() {
					source.loseTail(kept)
					if writesFirst {
						source.write("c")
					}
				})
				target.continueOn(target.host) // the next comparison must agree
				rounds()
				if !writesFirst {
					source.write("c")
					rounds()
				}
				end := source.log().EndOffset()
				if p := target.expect(mirrorstatus.Following, 0, end); p.OpenTransaction || p.Lag() != 0 || end < 10_000 {
					t.Fatalf("got %+v", p)
				}
				// The source's coordinator may abort the transaction too, but only after the gap.
				if next, err := target.log().Reader.HeaderAt(3, end); err != nil || !next.IsControl() {
					t.Errorf("no abort marker follows the lost transaction; error %v", err)
				}
				target.expectAllKeys("a b c")
				target.expectNoLoss()

				target.failOver()
				target.write("d")
				source.turnTo(target)
				source.followAgain()
				rounds()
				source.expect(mirrorstatus.Following, 0, end+1)
				source.expectAllKeys("a c d")
			})
		})
	}
}

func TestCompactedMirrorStopsAtATailThatTheSourceHasSkipped(t *testing.T) {
	withSitesOf(t, notDurable, map[string]string{"cleanup.policy": "compact"}, func(t *testing.T, source, target *site) {
		source.write("a")
		kept := source.segment()
		source.write("a")
		target.follow(source)
		source.loseTail(kept)
		target.expect(mirrorstatus.Diverged, 0, 2)
		target.discard(target.followAgain(fork{offset: 1, end: 2}))
		target.expectCopyOf(source)
	})
}

// The source has lost its whole log, and guesses a gap of several batches and segments.
func TestMirrorCopiesAHugeGap(t *testing.T) {
	for name, c := range map[string]struct {
		configs     map[string]string
		writesFirst bool
	}{
		"batches":           {},
		"hole":              {writesFirst: true},
		"compacted batches": {configs: map[string]string{"cleanup.policy": "compact", "delete.retention.ms": "1"}},
		"compacted hole":    {configs: map[string]string{"cleanup.policy": "compact", "delete.retention.ms": "1"}, writesFirst: true},
	} {
		t.Run(name, func(t *testing.T) {
			withSitesOf(t, notDurable, c.configs, func(t *testing.T, source, target *site) {
				const next = 5_000_000_000
				source.write("a")
				target.follow(source)
				target.whileDown(func() {
					source.must(source.log().AppendGap(next, 0))
					source.continueOn(source.host)
					if c.writesFirst {
						source.write("b")
					}
				})
				if !c.writesFirst {
					target.expect(mirrorstatus.Following, 0, next)
					source.write("b")
					rounds()
				}
				if p := target.expect(mirrorstatus.Following, 0, next+1); p.Trend != nil && p.Trend.Gain > 1 {
					t.Errorf("the gap counts as speed: %+v", p.Trend)
				}
				target.continueOn(target.host.AfterKill(t))
				rounds()
				target.expect(mirrorstatus.Following, 0, next+1)
				target.expectAllKeys("a b")
			})
		})
	}
}

// The broker that has found the loss is gone at the switch.
func TestLaterLeaderSkipsALostTail(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		source, members := newClusterSites(t, notDurable)
		simulator.CreateTopic(t, source.client, "t", 1, nil)
		source.write("a")
		kept := source.segment()
		source.write("b")
		members[1].follow(source, mirrorconfig.ReplicationFactor, "2", "config.min.insync.replicas", "1")
		source.stop()
		after := map[*site]*simulator.Host{}
		for _, s := range members {
			after[s] = s.afterLosingTail(kept)
		}
		for s, h := range after {
			s.stop()
			s.host = h
		}
		members[1].start()
		members[2].start()
		rounds()
		first := members[1].mirror().Topics[0].Partitions[0].Leader
		limit := members[first].log().Config().MirrorLost[0].Limit
		members[first].stop()
		rounds()
		next := members[3-first]
		next.failOver()
		next.write("x")
		next.expect(mirrorstatus.Promoted, 0, limit+1)
		next.expectLoss(1, limit, 2)
	})
}

func TestTieredMirrorCopiesAgainAfterItsRemoteRecords(t *testing.T) {
	withSitesOf(t, notDurable, map[string]string{"segment.bytes": "100"}, func(t *testing.T, source, target *site) {
		target.must(target.host.Disk.MkdirAll("/remote", 0o755))
		target.properties["rlmm.config.remote.log.metadata.topic.num.partitions"] = "1"
		target.restartWith("gracchus.remote.url", "file:///remote")
		source.write("a")
		source.write("b")
		target.follow(source, "config.remote.storage.enable", "true")
		time.Sleep(time.Minute)
		source.stop()
		target.whileDown(func() { target.must(target.host.Disk.RemoveAll("/a/t-0")) })
		target.expect(mirrorstatus.Retrying, 0, 1) // b was in the active segment
		if lost := target.log().Config().MirrorLost[0]; lost.Limit < 2 {
			t.Errorf("the topic lists %+v", lost)
		}
		source.start()
		rounds()
		target.expect(mirrorstatus.Following, 0, 2)
		target.expectAllKeys("a b")
		target.expectNoLoss()
	})
}

// The coordinators lose a part of what they have not synced, and the offsets at the source do not change any more.
func TestCopiedOffsetsComeRightAfterAPowerFailure(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withSitesOf(t, notDurable, nil, func(t *testing.T, source, target *site) {
				source.write("a", "b", "c")
				source.commitFor("h", 1)
				source.startQueueAt(1)
				target.follow(source)
				source.commitFor("h", 3)
				source.startQueueAt(3)
				target.expectQueue(3)
				target.continueOn(target.host.AfterPowerLoss(t, rand.New(rand.NewPCG(seed, 1))))
				rounds()
				target.expectQueue(3)
				target.expectOffsets(map[string]int64{"h": 3})
				target.expectNoLoss()
			})
		})
	}
}

func TestMirrorCopiesAGapThatIsOnlyInTieredStorage(t *testing.T) {
	withSitesOf(t, notDurable, nil, func(t *testing.T, source, target *site) {
		source.must(source.host.Disk.MkdirAll("/remote", 0o755))
		source.properties["rlmm.config.remote.log.metadata.topic.num.partitions"] = "1"
		source.restartWith("gracchus.remote.url", "file:///remote")
		source.must(source.set("remote.storage.enable", "true"))
		source.must(source.set("local.retention.ms", "1000"))
		source.write("a")
		source.losePower()
		time.Sleep(10 * time.Minute)
		end := source.log().EndOffset()
		if start := source.log().LocalStartOffset(); start != end || end < 10_000 {
			t.Fatalf("the source's disk has the offsets %d to %d", start, end)
		}
		target.follow(source)
		target.expect(mirrorstatus.Following, 0, end)
	})
}
