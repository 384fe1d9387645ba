package integration

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin/diagnose"
	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/security/acl"
)

func (s *site) drill() *mirrors.Drill {
	return &mirrors.Drill{Command: mirrors.Command{Client: s.client, Mirror: "old", Patience: time.Minute}}
}

func (s *site) beginDrill() {
	s.Helper()
	_, err := s.drill().Begin(s.Context(), []string{"t"})
	s.must(err)
}

func (s *site) endDrill() {
	s.Helper()
	s.must(s.drill().End(s.Context(), []string{"t"}))
}

func TestDrillKeepsThePatternTheACLsAndTheLag(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.enforceACLs()
		target.enforceACLs()
		source.addACLs(writeACL(acl.Allow, acl.Topic, "before"))
		source.write("a")
		target.follow(source, mirrorconfig.ACLs, "true")
		target.beginDrill()
		target.write("drill")
		rounds()
		if p := target.expect(mirrorstatus.Drill, 0, 2); p.Lag() != 0 || p.LagMS != 0 {
			t.Errorf("an idle source causes a lag: %+v", p)
		}

		source.write("b", "c")
		source.addACLs(writeACL(acl.Allow, acl.Topic, "during"))
		simulator.CreateTopic(t, source.client, "t2", 1, nil)
		target.losePower()
		target.expectACLs("before during")
		m := target.mirror()
		if progress := m.Progress(); progress.LagRecords != 2 || progress.LagSeconds < 10 || !m.Has("t2") {
			t.Errorf("the mirror has %v. %v", m.Names(), progress)
		}
		problems := m.Diagnosis().Problems()
		if text := fmt.Sprint(problems); len(problems) != 1 || problems[0].Level != diagnose.Warning || !strings.Contains(text, "drill end old") {
			t.Errorf("doctor says %s", text)
		}

		target.endDrill()
		target.expectCopyOf(source)
		source.addACLs(writeACL(acl.Allow, acl.Topic, "later"))
		simulator.CreateTopic(t, source.client, "t3", 1, nil)
		target.expectACLs("before during later")
		if m := target.mirror(); !m.Has("t3") || len(m.Diagnosis().Problems()) > 0 {
			t.Errorf("the mirror has %v and %v", m.Names(), m.Diagnosis().Problems())
		}
	})
}

// The drill aborts the source's open transaction. That marker must go away, too, or the transaction would stay aborted here.
func TestDrillEndsWithoutTheSource(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a")
		open, err := source.begin("real")
		source.must(err)
		target.follow(source)
		before := target.segment()
		target.beginDrill()
		_, err = target.begin("drill")
		target.must(err)
		target.expect(mirrorstatus.Drill, 0, 4)
		source.must(open.EndTransaction(t.Context(), kgo.TryCommit))
		source.stop()

		target.endDrill()
		if !bytes.Equal(target.segment(), before) {
			t.Error("the log differs from that before the drill")
		}
		if _, err := target.send(record.NewBuilder(), "late"); !errors.Is(err, kerr.PolicyViolation) {
			t.Errorf("a write after the drill: %v", err)
		}
		source.start()
		time.Sleep(11 * time.Minute) // the transaction of the drill times out
		target.expectCopyOf(source)
		aborted, err := target.log().Reader.AbortedTransactions(0, target.log().EndOffset())
		if err != nil || len(aborted) > 0 {
			t.Errorf("these transactions are aborted: %v, %v", aborted, err)
		}
	})
}

func TestDrillDeletesAndReplacesNothing(t *testing.T) {
	settings := map[string]string{"cleanup.policy": "compact,delete", "segment.bytes": "100", "retention.bytes": "300", "min.cleanable.dirty.ratio": "0"}
	withSites(t, settings, func(t *testing.T, source, target *site) {
		source.write("k")
		target.follow(source)
		target.beginDrill()
		for range 10 {
			target.write("k")
		}
		target.failsWith(target.trim(1), "POLICY_VIOLATION")
		target.failsWith(target.set("retention.ms", "1"), "from the mirror")
		added, err := target.admin.CreatePartitions(t.Context(), 1, "t")
		target.must(err)
		target.failsWith(added.Error(), "POLICY_VIOLATION")
		time.Sleep(20 * time.Minute) // for retention and the cleaner
		target.endDrill()
		target.expectCopyOf(source)
	})
}

// After a real fail-over, the records that only this cluster has look like those of a drill.
func TestDrillKeepsOlderRecordsOfThisCluster(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a")
		target.follow(source)
		target.failOver()
		target.write("real")
		target.followAgain(fork{offset: 1, end: 2})
		target.beginDrill()
		target.write("drill")
		target.endDrill()
		rounds()
		target.expect(mirrorstatus.Diverged, 0, 2)
	})
}

func TestDrillWaitsForMembersAndSetsOwnGroupsBack(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a")
		target.follow(source)
		target.beginDrill()
		target.write("drill")
		consumer := target.host.Client(t, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"))
		consumer.PollFetches(t.Context())
		target.must(consumer.CommitUncommittedOffsets(t.Context()))
		target.failsWith(target.drill().CheckGroups(t.Context(), target.mirror()), "it has members")
		consumer.Close()
		target.endDrill()
		offsets, err := target.admin.FetchOffsets(t.Context(), "g")
		target.must(err)
		if got := offsets["t"][0].At; got != 1 {
			t.Errorf("the group has the offset %d", got)
		}
	})
}

// A fork that is only in tiered storage cannot be truncated.
func TestDrillUploadsNothing(t *testing.T) {
	withSites(t, map[string]string{"segment.bytes": "100"}, func(t *testing.T, source, target *site) {
		target.must(target.host.Disk.MkdirAll("/remote", 0o755))
		target.properties["rlmm.config.remote.log.metadata.topic.num.partitions"] = "1"
		target.restartWith("gracchus.remote.url", "file:///remote")
		source.write("a")
		source.write("b")
		target.follow(source, "config.remote.storage.enable", "true", "config.local.retention.ms", "1000")
		time.Sleep(10 * time.Minute)
		if start := target.log().LocalStartOffset(); start != 2 {
			t.Fatalf("the local log starts at %d before the drill", start)
		}
		target.beginDrill()
		for range 3 {
			target.write("drill")
		}
		time.Sleep(10 * time.Minute)
		target.endDrill()
		source.write("c")
		time.Sleep(10 * time.Minute)
		target.expect(mirrorstatus.Following, 0, 3)
		if start := target.log().LocalStartOffset(); start != 3 {
			t.Errorf("the local log starts at %d after the drill", start)
		}
	})
}

func TestDrillEndsAtOnceWhileTheSourceHangs(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a", "b")
		source.commit(1)
		target.follow(source)
		target.beginDrill()
		target.commit(2)
		source.stop()
		silent, err := source.host.Env().Listen(t.Context(), sourceAddress) // nobody accepts
		source.must(err)
		defer silent.Close()
		rounds()
		began := time.Now()
		target.endDrill()
		if took := time.Since(began); took > 3*time.Second { // in the bubble's time
			t.Errorf("the end of the drill has waited for %s", took)
		}
		target.expectOffsets(map[string]int64{"g": 1})
	})
}

func TestDrillReportsWhatTheSourceDeletes(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a")
		target.follow(source)
		target.beginDrill()
		source.write("b", "c")
		source.must(source.trim(2))
		rounds()
		target.failsWith(target.mirror().DrillObstacles(), "t-0: the source has deleted records")
		source.deleteTopic()
		rounds()
		simulator.CreateTopic(t, source.client, "t", 1, nil)
		rounds()
		target.failsWith(target.mirror().DrillObstacles(), "t-0: the source has a new topic")
	})
}

// onListGroups is a hook of a client that runs after each ListGroups.
type onListGroups func()

func (f onListGroups) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.ListGroups.Int16() {
		f()
	}
}

// While a coordinator changes, no broker may list its groups. They would keep the offsets of discarded records.
func TestDrillListsGroupsAgainAfterAChangeOfCoordinators(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.commit(0)
		target.follow(source)
		target.beginDrill()
		var lists atomic.Int32
		d := target.drill()
		d.Client = target.host.Client(t, kgo.WithHooks(onListGroups(func() {
			if lists.Add(1) == 1 {
				epochs := map[protocol.TopicPartition]int32{{Topic: protocol.ConsumerOffsetsTopic}: 100}
				if err := target.broker.Parts().Controller.RaiseLeaderEpochs(t.Context(), epochs); err != nil {
					t.Error(err)
				}
				time.Sleep(time.Second)
			}
		})))
		defer d.Client.Close()
		target.must(d.CheckGroups(t.Context(), target.mirror()))
		if lists.Load() != 2 {
			t.Errorf("the groups were listed %d times, want 2", lists.Load())
		}
	})
}
