package integration

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/zkmeta"
)

func TestMirrorCopies(t *testing.T) {
	withSites(t, map[string]string{"retention.ms": "123456789"}, func(t *testing.T, source, target *site) {
		source.write("a", "b", "c")
		source.must(source.trim(1))
		target.follow(source, "config.max.message.bytes", "10", "config.segment.bytes", "1000000")
		source.write("d")
		time.Sleep(time.Millisecond)
		target.expect(mirrorstatus.Following, 1, 4)
		if !bytes.Equal(source.segment(), target.segment()) || source.log().Metadata.TopicID() != target.log().Metadata.TopicID() {
			t.Error("the bytes or the topic ids differ")
		}
		if n, err := target.log().Retention.DeleteExpired(time.Now().AddDate(1, 0, 0)); n > 0 || err != nil {
			t.Errorf("our retention has deleted %d segments: %v", n, err)
		}
		if ends, err := target.admin.ListEndOffsets(t.Context(), "t"); err != nil || ends["t"][0].LeaderEpoch != 0 {
			t.Errorf("a consumer at the end gets a higher epoch than the next record has: %+v, %v", ends, err)
		}

		source.must(source.trim(4))
		source.must(source.set("segment.ms", "999999"))
		_, err := source.admin.CreatePartitions(t.Context(), 1, "t")
		source.must(err)
		simulator.CreateTopic(t, source.client, "t2", 1, nil)
		simulator.CreateTopic(t, source.client, "other", 1, nil)
		rounds()
		target.expect(mirrorstatus.Following, 4, 4)
		if m := target.mirror(); len(m.NotFollowingExcept()) > 0 || !slices.Equal(m.Names(), []string{"t", "t2"}) || len(m.Topics[0].Partitions) != 2 {
			t.Errorf("%+v", m)
		}
		target.failOver()
		if cfg := target.log().Config(); cfg.RetentionMS != 123456789 || cfg.SegmentMS != 999999 || cfg.SegmentBytes != 1000000 {
			t.Errorf("%+v", cfg)
		}
	})
}

func TestOnlyTheMirrorChangesItsTopics(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a")
		target.follow(source)
		refused := func(what string, err, want error) {
			if !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", what, err, want)
			}
		}
		for range 2 { // the second producer starts only if the refused marker has ended the first transaction
			_, err := target.begin("shop")
			refused("a transaction", err, kerr.PolicyViolation)
		}
		refused("a trim", target.trim(1), kerr.PolicyViolation)
		added, _ := target.admin.CreatePartitions(t.Context(), 1, "t")
		refused("more partitions", added.Error(), kerr.PolicyViolation)
		refused("a copied setting", target.set("cleanup.policy", "compact"), kerr.PolicyViolation)
		refused("the state", target.set(mirrorconfig.TopicState, string(mirrorconfig.Promoted)), kerr.InvalidConfig)
		_, err := target.admin.CreateTopic(t.Context(), 1, 1, map[string]*string{mirrorconfig.TopicMirror: new("old")}, "secret")
		refused("a topic of a client", err, kerr.InvalidConfig)
		refused("an automatic topic", target.broker.Parts().Topics.AutoCreate(t.Context(), "t2"), kerr.UnknownTopicOrPartition)
		refused("the deletion", mirrors.Store(t.Context(), target.client, "old", target.mirror().Settings, nil), kerr.InvalidRequest)

		topics, err := target.admin.AlterTopicConfigsState(t.Context(), []kadm.AlterConfig{{Name: "flush.messages", Value: new("1")}}, "t")
		target.must(cmp.Or(err, topics[0].Err))
		brokers, err := target.admin.AlterBrokerConfigsState(t.Context(), nil)
		target.must(cmp.Or(err, brokers[0].Err))
		source.write("b")
		rounds()
		target.expect(mirrorstatus.Following, 0, 2)
	})
}

func TestMirrorKeepsWhatTheSourceLoses(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a")
		shorter := source.host.AfterKill(t)
		source.write("b")
		whole := source.host.AfterKill(t)
		target.follow(source)
		then := func(state mirrorstatus.State) mirrorstatus.Partition {
			t.Helper()
			rounds()
			return target.expect(state, 0, 2)
		}
		source.stop()
		if p := then(mirrorstatus.Retrying); p.LagMS < 12_000 || p.LagMS > 13_000 {
			t.Errorf("the lag is %d ms", p.LagMS)
		}
		source.continueOn(shorter)
		then(mirrorstatus.Diverged)
		source.write("x")
		source.write("y")
		target.continueOn(target.host) // now only the bytes show it
		then(mirrorstatus.Diverged)
		source.must(source.trim(3))
		then(mirrorstatus.Diverged)
		target.continueOn(target.host) // and now nothing does
		then(mirrorstatus.Diverged)
		source.continueOn(whole)
		then(mirrorstatus.Following)

		source.deleteTopic()
		then(mirrorstatus.SourceMissing)
		simulator.CreateTopic(t, source.client, "t", 1, map[string]string{"cleanup.policy": "compact"})
		source.write("p", "q", "r")
		if then(mirrorstatus.SourceReplaced); target.log().Config().Compact {
			t.Error("the copy has got the settings of another topic")
		}
		source.continueOn(source.host.Neighbour())
		then(mirrorstatus.WrongCluster)
		source.continueOn(whole)
		target.deleteTopic()
		rounds()
		target.expect(mirrorstatus.Following, 0, 3)
	})
}

func TestMirrorStopsAtDamage(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a")
		source.write("b")
		file, err := source.host.Disk.OpenFile(firstSegment, os.O_RDWR, 0)
		source.must(err)
		_, err = file.WriteAt([]byte("?"), int64(len(source.segment())-2))
		source.must(errors.Join(err, file.Close()))
		source.write("c", "d", "e")
		target.follow(source)
		target.expect(mirrorstatus.Damaged, 0, 1)
		source.must(source.trim(3))
		rounds()
		if p := target.expect(mirrorstatus.Following, 3, 5); p.Missed != 1 {
			t.Errorf("%d offsets were missed", p.Missed)
		}
	})
}

func TestMirrorOfACompactedTopicBecomesStale(t *testing.T) {
	configs := map[string]string{"cleanup.policy": "compact", "segment.bytes": "100", "min.cleanable.dirty.ratio": "0", "delete.retention.ms": "100000"}
	withSites(t, configs, func(t *testing.T, source, target *site) {
		compactFor := func(d time.Duration) {
			target.stop()
			for range 3 {
				source.write("k")
			}
			time.Sleep(d)
			target.start()
		}
		compactFor(2 * time.Minute)
		target.follow(source) // a first copy may be old
		target.expect(mirrorstatus.Following, 0, 3)
		compactFor(time.Minute)
		rounds()
		target.expect(mirrorstatus.Following, 0, 6)
		target.stop()
		source.deleteKey("k")
		source.writeAndClean("other")
		time.Sleep(2 * time.Minute)
		source.writeAndClean("other")
		target.start()
		rounds()
		target.expect(mirrorstatus.Stale, 0, 11)
		source.must(source.set("delete.retention.ms", "999999999")) // too late
		target.continueOn(target.host)
		rounds()
		target.expect(mirrorstatus.Stale, 0, 11)
	})
}

func TestMirrorCopiesOffsets(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		then := func(what string, want int64) {
			t.Helper()
			rounds()
			if got, err := target.admin.FetchOffsets(t.Context(), "g"); err != nil || got["t"][0].At != want {
				t.Fatalf("%s: got %v and %v, want %d", what, got, err, want)
			}
		}
		source.write("a", "b", "c")
		source.commit(4)
		target.follow(source)
		then("above the end", 3)
		source.write("d", "e")
		then("the records have come", 4)
		source.commit(1)
		then("a reset", 1)
		target.commit(5)
		then("the group has moved", 5)
		target.continueOn(target.host)
		then("a restart", 5)
		target.failOver()
		source.commit(2)
		then("a switch", 5)
	})
}

func TestMirrorObeysItsRate(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		for range 40 {
			source.write(strings.Repeat("x", 25_000))
		}
		target.properties[mirrorconfig.BytesPerSecond] = "50000" // one batch
		target.continueOn(target.host)
		target.follow(source)
		if p := target.mirror().Topics[0].Partitions[0]; p.End < 9 || p.End > 15 || p.Lag() != 40-p.End {
			t.Errorf("after 12 s: %+v", p)
		}
		_, err := target.switcher().AwaitComplete(t.Context(), 0, time.Minute)
		target.must(err)
		target.expect(mirrorstatus.Following, 0, 40)
	})
}

func TestNoProducerPassesForACopiedOne(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		first := func(s *site, id int64) (int64, error) { return s.send(record.NewBuilder().SetProducer(id, 0, 0), "a") }
		early, _ := target.producerID(nil), target.producerID(new("shop"))
		const moving = 5000
		for _, id := range []int64{moving, 0, 1, 2, 3} {
			_, err := first(source, id)
			source.must(err)
		}
		target.follow(source)
		target.failOver()
		if offset, err := first(target, target.producerID(nil)); offset != 5 || err != nil {
			t.Errorf("a new producer got offset %d and %v", offset, err)
		}
		if offset, err := first(target, early); offset != 6 || err != nil {
			t.Errorf("a producer from before the mirror got offset %d and %v", offset, err)
		}
		if offset, err := first(target, moving); offset != 0 || err != nil {
			t.Errorf("the retry of a producer of the source got offset %d and %v", offset, err)
		}
		if id := target.producerID(new("shop")); id < zkmeta.MovedProducerIDs {
			t.Errorf("a transactional id has kept the producer id %d", id)
		}
	})
}

func TestFailoverAbortsOnlyCopiedTransactions(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a")
		_, err := source.begin("shop")
		source.must(err)
		target.follow(source)
		source.stop()
		target.failOver()
		if p := target.expect(mirrorstatus.Promoted, 0, 3); len(p.Aborted) != 1 || p.Copied != 2 || target.log().Flusher.SyncedOffset() != 3 {
			t.Errorf("%+v", p)
		}
		target.losePower()
		_, err = target.begin("shop")
		target.must(err)
		next := target.log().EndOffset() - 1 // the record follows a gap
		target.continueOn(target.host)
		rounds()
		if target.expect(mirrorstatus.Promoted, 0, next+1); target.log().LastStableOffset() != next {
			t.Errorf("the last stable offset is %d", target.log().LastStableOffset())
		}
	})
}

// A broker can die between the write of a state and its notification.
func TestSwitchEndsWithoutNotifications(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		target.follow(source)
		target.must(target.broker.Parts().ZK.Configs.Update(t.Context(), zkmeta.TopicConfig("t"), func(values map[string]string) error {
			values[mirrorconfig.TopicState] = string(mirrorconfig.Stopping)
			return nil
		}))
		time.Sleep(31 * time.Second)
		target.expect(mirrorstatus.Promoted, 0, 0)
	})
}

func TestPromotionWaits(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		await := func(want string) {
			t.Helper()
			if _, err := target.switcher().AwaitComplete(t.Context(), 3*time.Second, 8*time.Second); !strings.Contains(fmt.Sprint(err), want) {
				t.Fatalf("got %v, want %s", err, want)
			}
		}
		producer, err := source.begin("shop")
		source.must(err)
		target.follow(source)
		await("t-0: a transaction is open")
		source.must(producer.EndTransaction(t.Context(), kgo.TryCommit))
		var writer async.Group
		defer writer.Stop()
		writer.Go(func(ctx context.Context) { async.Every(ctx, 2*time.Second, func(time.Time) { source.write("a") }) })
		await("must get no record for 3s")
		writer.Stop()
		source.stop()
		await("the source: broker 1")
		source.start()
		await("<nil>")

		before := target.mirror()
		target.failOver()
		target.write("here")
		target.must(target.switcher().Verify(t.Context(), before))
		source.write("late")
		target.must(target.trim(-1))
		if err := target.switcher().Verify(t.Context(), before); !strings.Contains(fmt.Sprint(err), "only the source has 1 offset") {
			t.Errorf("got %v", err)
		}
	})
}

// The second copy has the id of the first one.
func TestMirrorDrillLeavesNoPositionOfAQueue(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		target.follow(source)
		target.failOver()
		target.write("drill")
		_, err := target.admin.AlterShareGroupOffsets(t.Context(), "workers", offsetOfT(1))
		target.must(err)
		source.write("first", "second")
		target.deleteTopic()
		rounds()
		worker := target.host.Client(t, kgo.ShareGroup("workers"), kgo.ConsumeTopics("t"))
		defer worker.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if jobs := worker.PollFetches(ctx).Records(); len(jobs) == 0 || jobs[0].Offset != 0 {
			t.Errorf("got %d jobs, and not the first one", len(jobs))
		}
	})
}

func TestMirrorReportDoesNotHoldUpAStop(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		target.follow(source)
		target.must(target.broker.Parts().Mirrors.Stop(t.Context())) // the server drains later
		began := time.Now()
		if m, err := mirrors.Refresh(t.Context(), target.client, "old"); time.Since(began) > time.Second || err == nil && m.Compared {
			t.Errorf("got %+v, %v after %v", m, err, time.Since(began))
		}
	})
}
