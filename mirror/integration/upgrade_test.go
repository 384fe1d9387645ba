package integration

import (
	"bytes"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

const doubtsFile = "/a/gracchus-log-doubts.json"

// unmarkRules leaves ZooKeeper as a release before format 14 does.
func (s *site) unmarkRules() {
	s.Helper()
	_, err := s.broker.Parts().ZK.Session().Do1(s.Context(), 0, session.Delete(zkmeta.MirrorRulesPath, session.AnyVersion))
	s.must(err)
}

// stopAsFormat9 stops the site, and leaves its log directory as that format does.
func (s *site) stopAsFormat9() {
	s.Helper()
	s.stop()
	s.must(s.host.Disk.Remove(doubtsFile))
}

// stopAsFormat12 stops the site, and leaves its log directory as that format does.
func (s *site) stopAsFormat12() {
	s.Helper()
	s.stop()
	data, err := vfs.ReadFile(s.host.Disk, doubtsFile, 1<<20)
	s.must(err)
	data = bytes.TrimSpace(data) // the checksum
	s.must(vfs.WriteFileAtomic(s.host.Disk, doubtsFile, bytes.Replace(data, []byte(`"format":14,`), nil, 1)))
}

// upgrade restarts the site as if it had run a release with format 9.
func (s *site) upgrade() {
	s.unmarkRules()
	s.stopAsFormat9()
	s.start()
	rounds()
}

// setNote changes a note about the mirror. An empty value deletes it.
func (s *site) setNote(key, value string) error {
	all := admin.Resource{Type: kmsg.ConfigResourceTypeBroker}
	if value == "" {
		return all.Alter(s.Context(), s.client, nil, []string{mirrorconfig.Note("old", key)})
	}
	return all.Alter(s.Context(), s.client, []admin.Property{{Name: mirrorconfig.Note("old", key), Value: value}}, nil)
}

func (s *site) expireRecords() {
	s.Helper()
	_, err := s.log().Retention.DeleteExpired(time.Now().Add(2 * time.Hour))
	s.must(err)
}

func TestRetentionOfAnEarlierMirrorBeginsAtTheSwitch(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a")
		target.follow(source, "config.retention.ms", "3600000")
		target.upgrade()
		target.expireRecords()
		target.expect(mirrorstatus.Following, 0, 1)

		target.stop() // the note outlasts the sign in the directory
		source.write("b")
		source.write("c")
		source.must(source.trim(2))
		target.start()
		rounds()
		target.expect(mirrorstatus.Following, 2, 3)
		target.redefine("config.retention.ms", "1000")
		target.expireRecords()
		target.expect(mirrorstatus.Following, 2, 3)

		target.must(target.setNote(mirrorconfig.RulesNote, ""))
		rounds()
		target.expireRecords()
		target.expect(mirrorstatus.Following, 3, 3)
	})
}

func TestEarlierMirrorLeavesOutNamesWithUnderscores(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a")
		target.follow(source, mirrorconfig.Topics, ".*")
		target.upgrade()
		simulator.CreateTopic(t, source.client, "__canary", 1, nil)
		source.commitFor("__g", 1)
		source.commitFor("g", 1)
		rounds()
		rounds()
		if m := target.mirror(); !slices.Equal(m.Names(), []string{"t"}) || len(m.Notes()) > 0 {
			t.Errorf("%+v", m)
		}
		if groups := target.copiedGroups(); !slices.Equal(groups, []string{"g"}) {
			t.Errorf("the groups %v are copied", groups)
		}
	})
}

func TestMirrorKeepsItsOwnRetentionInDoubt(t *testing.T) {
	for name, restart := range map[string]func(*site){
		"restart": func(s *site) { s.continueOn(s.host) },
		"new disk": func(s *site) {
			s.stop()
			s.host.Disk = vfstest.NewMem()
			s.start()
		},
		"old disk": func(s *site) {
			s.stopAsFormat9()
			s.start()
		},
		"crash with mirror.version 3": func(s *site) {
			s.unmarkRules()
			h := s.host.AfterKill(s.T)
			s.must(h.Disk.Remove(doubtsFile))
			s.continueOn(h)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withSites(t, nil, func(t *testing.T, source, target *site) {
				target.follow(source, "config.retention.ms", "-1")
				restart(target)
				if !target.mirror().OwnRetention() {
					t.Error("the mirror has lost its own retention")
				}
			})
		})
	}
}

func TestLateBrokerLeavesTheRulesOfMirrors(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		source, members := newClusterSites(t, nil)
		simulator.CreateTopic(t, source.client, "t", 1, nil)
		members[1].follow(source, "config.retention.ms", "-1")
		members[2].upgrade()
		if !members[1].mirror().OwnRetention() {
			t.Error("the mirror has lost its own retention")
		}
	})
}

// Broker 2 has missed the release with format 12, and all brokers have stopped cleanly.
func TestBrokerThatHasMissedAReleaseCostsNoRecords(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		source, members := newClusterSites(t, nil)
		current, outdated := members[1], members[2]
		_, err := current.admin.CreateTopic(t.Context(), 1, 2, nil, "local") // gives both brokers a log
		current.must(err)
		rounds()
		outdated.stopAsFormat9()
		simulator.CreateTopic(t, source.client, "t", 1, nil)
		source.write("a")
		source.write("b")
		current.follow(source, "config.retention.ms", "-1", "replication.factor", "1")
		source.must(source.trim(1))
		current.unmarkRules()
		current.stopAsFormat12()

		outdated.start()
		if !outdated.broker.Parts().Topics.Mirrors.All()["old"].EarlierRules {
			t.Fatal("the broker has written no note, so the test shows nothing")
		}
		current.start()
		rounds()
		current.expect(mirrorstatus.Following, 0, 2)

		// Only the first start of this release removes a note.
		current.must(current.setNote(mirrorconfig.RulesNote, mirrorconfig.EarlierRules))
		current.continueOn(current.host)
		rounds()
		current.expect(mirrorstatus.Following, 1, 2)
	})
}

func TestNotesEndWithTheirMirror(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		target.failsWith(target.setNote(mirrorconfig.RulesNote, mirrorconfig.EarlierRules), "there is no mirror old")
		target.follow(source)
		target.failsWith(target.setNote(mirrorconfig.RulesNote, "old"), "the only notes are")
		target.must(target.setNote(mirrorconfig.RulesNote, mirrorconfig.EarlierRules))
		target.failOver()
		target.must(mirrors.Delete(t.Context(), target.client, target.mirror()))
		rounds()
		left := slices.Collect(maps.Keys(target.broker.Parts().Settings.Broker().Mirrors))
		if slices.ContainsFunc(left, mirrorconfig.IsNote) {
			t.Errorf("these settings are left: %v", left)
		}
	})
}
