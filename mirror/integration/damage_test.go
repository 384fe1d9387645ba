package integration

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/storage/damagetest"
)

// writeThree writes three batches, and lets them become old enough to be checked.
func (s *site) writeThree() {
	s.Helper()
	for _, key := range []string{"first", "second", "third"} {
		s.write(key)
	}
	rounds()
}

func (s *site) damageSecond() {
	s.Helper()
	s.must(damagetest.FlipIn(s.host.Disk, firstSegment, "second"))
}

func (s *site) skipDamage() {
	s.Helper()
	skip, err := admin.PlanDamageSkip(s.Context(), s.client, protocol.TopicPartition{Topic: "t"})
	s.must(err)
	_, err = skip.Run(s.Context(), s.client)
	s.must(err)
	rounds()
}

func (s *site) wholeLog() []byte {
	return simulator.LogOf(s.host.Disk, protocol.TopicPartition{Topic: "t"})
}

func TestMirrorGetsPastADamagedLeaderOfTheSource(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := simulator.NewHost()
		source := newMembers(t, h, nil)[1]
		simulator.CreateTopicOnBrokers(t, source.client, "t", "1", 1, 2)
		rounds()
		source.writeThree()
		source.damageSecond()
		target := newSite(t, h.Neighbour(), sourceAddress)
		file := filepath.Join(target.properties[mirrorconfig.SourcesDir], "old.properties")
		target.must(os.WriteFile(file, []byte("bootstrap.servers="+source.address), 0o600))
		target.follow(source)
		target.expect(mirrorstatus.Following, 0, 3)
		target.expectAllKeys("first second third")
	})
}

func TestMirrorWaitsForASkipAtTheSource(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.writeThree()
		source.damageSecond()
		target.follow(source)
		if p := target.expect(mirrorstatus.Damaged, 0, 1); !strings.Contains(p.Reason, "cluster skip-damage t --partition 0") {
			t.Errorf("the reason is %q", p.Reason)
		}
		source.skipDamage()
		target.expect(mirrorstatus.Following, 0, 3)
		target.expectAllKeys("first third")
	})
}

func TestCopyHealsFromItsOtherReplica(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		source, members := newClusterSites(t, map[string]string{"default.replication.factor": "2"})
		simulator.CreateTopic(t, source.client, "t", 1, nil)
		source.writeThree()
		members[1].follow(source)
		state, _ := members[1].broker.Parts().View.Snapshot().Partition(protocol.TopicPartition{Topic: "t"})
		leader := members[state.Leader]
		leader.damageSecond()
		leader.expectAllKeys("first second third")
		source.write("fourth")
		rounds()
		leader.expect(mirrorstatus.Following, 0, 4)
		if !bytes.Equal(members[1].wholeLog(), members[2].wholeLog()) {
			t.Error("the replicas differ")
		}
	})
}

// The copy then lacks a record that the source has, and the other way round. Neither may count as another history.
func TestMirrorGoesOnAfterASkipOfCopiedRecords(t *testing.T) {
	for _, where := range []string{"source", "target"} {
		t.Run(where, func(t *testing.T) {
			withSites(t, nil, func(t *testing.T, source, target *site) {
				source.writeThree()
				target.follow(source)
				damaged := map[string]*site{"source": source, "target": target}[where]
				damaged.damageSecond()
				damaged.must(damaged.broker.Parts().Store.Scrubber.Request("t"))
				time.Sleep(time.Minute)
				source.write("fourth")
				rounds()
				target.expect(mirrorstatus.Following, 0, 4)
				damaged.skipDamage()
				target.continueOn(target.host)
				source.write("fifth")
				time.Sleep(time.Minute)
				target.expectVerified(5)
			})
		})
	}
}
