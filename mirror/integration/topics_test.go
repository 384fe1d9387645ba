package integration

import (
	"maps"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

func TestMirrorCopiesNamesWithUnderscores(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		const heartbeat = "__debezium-heartbeat.shop"
		simulator.CreateTopic(t, source.client, heartbeat, 1, nil)
		source.write("a")
		source.must(source.admin.CommitAllOffsets(t.Context(), "__g", offsetOfT(1)))
		target.follow(source, mirrorconfig.Topics, ".*")
		rounds()
		if m := target.mirror(); !slices.Equal(m.Names(), []string{heartbeat, "t"}) || len(m.NotFollowingExcept()) > 0 {
			t.Fatalf("%+v", m)
		}
		offsets, err := target.admin.FetchOffsets(t.Context(), "__g")
		if o, _ := offsets.Lookup("t", 0); err != nil || o.At != 1 {
			t.Errorf("the group has %+v: %v", offsets, err)
		}

		_, err = target.fencer(source).AwaitComplete(t.Context(), 0, time.Minute)
		target.must(err)
		target.failOver()
		source.turnTo(target)
		source.redefine(mirrorconfig.Topics, ".*")
		plan := source.plan()
		if !slices.Equal(plan.Fenced, []string{heartbeat, "t"}) || len(plan.Refused) > 0 {
			t.Fatalf("%+v", plan)
		}
		source.must(source.follower().Begin(t.Context(), plan))
	})
}

// redefine changes one setting of the mirror. An empty value deletes it.
func (s *site) redefine(key, value string) {
	s.Helper()
	old := s.mirror().Settings
	next := maps.Clone(old)
	next[key] = value
	if value == "" {
		delete(next, key)
	}
	s.must(mirrors.Store(s.Context(), s.client, "old", old, next))
	rounds()
}

func TestMirrorKeepsRecordsByItsOwnRetention(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a", "b", "c")
		source.must(source.trim(1))
		target.follow(source, "config.retention.ms", "-1")
		source.must(source.trim(3))
		rounds()
		target.expect(mirrorstatus.Following, 1, 3)
		target.continueOn(target.host) // the source lacks the last batch
		source.write("d")
		rounds()
		target.expect(mirrorstatus.Following, 1, 4)

		target.stop()
		source.write("e")
		source.write("f")
		source.must(source.trim(5))
		target.start()
		rounds()
		target.expect(mirrorstatus.Overtaken, 1, 4)
		target.redefine("config.retention.ms", "")
		target.expect(mirrorstatus.Following, 5, 6)
		target.redefine("config.retention.bytes", "1000000")
		source.must(source.trim(6))
		rounds()
		target.expect(mirrorstatus.Following, 5, 6)
	})
}

func TestGroupLosesNothingInACopy(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a", "b", "c")
		source.commitFor("readers", 0)
		target.follow(source)
		source.must(source.trim(3))
		time.Sleep(time.Minute)
		target.expectOffsets(map[string]int64{"readers": 0})
		target.expect(mirrorstatus.Following, 3, 3)
		inSource, inCopy := source.broker.Parts().GroupLosses.Losses(), target.broker.Parts().GroupLosses.Losses()
		if len(inSource) != 1 || len(inCopy) != 0 {
			t.Errorf("the source has the losses %v, and the copy %v; want one only in the source", inSource, inCopy)
		}
	})
}

func TestMirrorDeletesRecordsByItsOwnRetention(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a")
		source.write("b")
		target.follow(source)
		_, err := target.fencer(source).AwaitComplete(t.Context(), 0, time.Minute)
		target.must(err)
		target.failOver()
		target.must(target.trim(1))

		source.turnTo(target)
		if plan := source.plan(); len(plan.Trims) != 1 {
			t.Fatalf("%+v", plan)
		}
		source.redefine("config.retention.ms", "3600000")
		if plan := source.plan(); len(plan.Trims) > 0 || len(plan.Warnings) != 1 {
			t.Fatalf("%+v", plan)
		}
		source.followAgain()
		rounds()
		source.expect(mirrorstatus.Following, 0, 2)
		_, err = source.log().Retention.DeleteExpired(time.Now().Add(2 * time.Hour))
		source.must(err)
		source.continueOn(source.host)
		target.write("c")
		rounds()
		source.expect(mirrorstatus.Following, 2, 3)
		m, err := source.switcher().AwaitComplete(t.Context(), 0, time.Minute)
		source.must(err)
		if len(m.Expired()) != 1 || len(m.Diagnosis().Waiting) > 0 || m.Progress().Percent != 100 {
			t.Errorf("%+v", m)
		}
	})
}

// eagerCleaning gives each batch a segment, and removes tombstones at once.
var eagerCleaning = map[string]string{"cleanup.policy": "compact", "segment.bytes": "100", "min.cleanable.dirty.ratio": "0", "delete.retention.ms": "0"}

func (s *site) deleteKey(key string) {
	s.Helper()
	b := record.NewBuilder()
	b.Append(time.Now().UnixMilli(), []byte(key), nil)
	_, err := s.send(b)
	s.must(err)
}

// writeAndClean writes two records, and lets the cleaner run after each.
func (s *site) writeAndClean(key string) {
	s.Helper()
	for range 2 {
		s.write(key)
		time.Sleep(20 * time.Second)
	}
}

func TestMirrorVerifiesACompactedCopy(t *testing.T) {
	withSites(t, eagerCleaning, func(t *testing.T, source, target *site) {
		for i := range 4 {
			source.write("once" + strconv.Itoa(i))
			source.write("often")
		}
		source.deleteKey("once1")
		source.writeAndClean("often")
		target.follow(source)
		target.expectVerified(11)

		target.stop()
		source.write("brief") // the copy never has this key, so it needs no tombstone
		source.deleteKey("brief")
		source.writeAndClean("often")
		target.start()
		rounds()
		target.expectVerified(15)

		target.stop()
		source.deleteKey("once2")
		source.writeAndClean("often")
		for range 2 { // the second leader finds no gap
			target.continueOn(target.host)
			rounds()
			target.expect(mirrorstatus.Stale, 0, 18)
		}
		_, err := target.switcher().AwaitComplete(t.Context(), 0, time.Minute)
		if err == nil {
			t.Error("a stale copy can be promoted")
		}
		target.deleteTopic() // the advice
		rounds()
		rounds()
		target.expectVerified(18)
	})
}

// expectVerified checks that t-0 follows, and that no doubt is stored.
func (s *site) expectVerified(end int64) {
	s.Helper()
	s.expect(mirrorstatus.Following, 0, end)
	if stopped := s.log().Config().MirrorStopped; len(stopped) > 0 {
		s.Fatalf("the settings have %v", stopped)
	}
}

func TestMirrorCopiesTheLimitOfRecords(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		expect := func(want string) {
			t.Helper()
			rounds()
			configs, err := target.broker.Parts().Topics.Configs(t.Context(), []string{"t"})
			target.must(err)
			if got := configs[0].Values[mirrorconfig.RecordLimitSetting]; got != want {
				t.Fatalf("the limit is %q, want %q", got, want)
			}
		}
		source.must(source.set(mirrorconfig.RecordLimitSetting, mirrorconfig.NoRecordLimit)) // Kafka 4.4 lists this default
		target.follow(source)
		expect("")
		source.must(source.set(mirrorconfig.RecordLimitSetting, "1000"))
		expect("1000")
		source.must(admin.TopicResource("t").Alter(t.Context(), source.client, nil, []string{mirrorconfig.RecordLimitSetting}))
		expect(mirrorconfig.NoRecordLimit)
	})
}
