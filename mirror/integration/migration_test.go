package integration

import (
	"bytes"
	"context"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gracchus-mq/gracchus/admin"
	"github.com/gracchus-mq/gracchus/admin/mirrors"
	"github.com/gracchus-mq/gracchus/broker/simulator"
	"github.com/gracchus-mq/gracchus/cluster/feature"
	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
	"github.com/gracchus-mq/gracchus/zkmeta"
	"github.com/gracchus-mq/gracchus/zkmeta/session"
)

const (
	doubtsFile = "/a/gracchus-log-doubts.json"
	rulesNote  = "gracchus.note.mirror.old.rules"
	oneHour    = "3600000" // shorter than the source's retention of a week
)

// unmarkRules leaves ZooKeeper as the formats before 14 do.
func (s *site) unmarkRules(zk *zkmeta.Client) {
	s.Helper()
	_, err := zk.Session().Do1(s.Context(), 0, session.Delete(zkmeta.MirrorRulesPath, session.AnyVersion))
	s.must(err)
}

// noteOldRules gives the mirror the note of the formats 13 to 18.
func (s *site) noteOldRules(zk *zkmeta.Client) {
	s.Helper()
	s.must(zk.Configs.Offline().Update(s.Context(), zkmeta.DefaultConfig(zkmeta.BrokerEntities), func(values map[string]string) error {
		values[rulesNote] = "earlier"
		return nil
	}))
}

// leaveLevel gives /feature a level of mirror.version, as a crash or a backup does.
func (s *site) leaveLevel(zk *zkmeta.Client, level int16) {
	s.Helper()
	_, err := zk.Cluster.SetFeature(s.Context(), zkmeta.Feature{Version: 2, Enabled: true, Gracchus: map[string]int16{feature.Mirror: level}})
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

// upgrade restarts a site with an embedded ZooKeeper as if it had stopped with format 9.
func (s *site) upgrade() {
	s.unmarkRules(s.broker.Parts().ZK)
	s.stopAsFormat9()
	s.start()
	rounds()
}

// expireRecords applies the retention as it would be after some time.
func (s *site) expireRecords(after time.Duration) {
	s.Helper()
	_, err := s.log().Retention.DeleteExpired(time.Now().Add(after))
	s.must(err)
}

// expectRecords checks the offsets of this broker's replica of t-0.
func (s *site) expectRecords(start, end int64) {
	s.Helper()
	got := []int64{s.log().StartOffset(), s.log().EndOffset()}
	if want := []int64{start, end}; !slices.Equal(got, want) {
		s.Errorf("the log has the offsets %v, want %v", got, want)
	}
}

// storedMirror is a cluster of two brokers whose mirror has a retention. Both have a replica with the records 0 and 1.
type storedMirror struct {
	source, first, second *site
	zk                    *zkmeta.Client // also works while the brokers are down
}

func withStoredMirror(t *testing.T, retentionMS string, test func(c storedMirror)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		source, members := newClusterSites(t, nil)
		c := storedMirror{source: source, first: members[1], second: members[2]}
		zk, err := session.New(session.Config{Servers: []string{simulator.ZooKeeperAddress}, Dial: c.first.host.Dial})
		source.must(err)
		source.must(zk.Start(t.Context()))
		defer zk.Stop(context.Background())
		c.zk = zkmeta.New(zk)
		simulator.CreateTopic(t, source.client, "t", 1, nil)
		source.write("a")
		source.write("b")
		c.first.follow(source, "config.retention.ms", retentionMS, mirrorconfig.ReplicationFactor, "2")
		test(c)
	})
}

// stop stops both brokers with a method of site.
func (c storedMirror) stop(how func(*site)) {
	how(c.first)
	how(c.second)
}

func (c storedMirror) startAtOnce() {
	var starts sync.WaitGroup
	starts.Go(c.first.start)
	starts.Go(c.second.start)
	starts.Wait()
}

func TestMigrationKeepsTheCopiesOfAnOldMirror(t *testing.T) {
	for name, stop := range map[string]func(c storedMirror){
		"format 9 after a clean stop": func(c storedMirror) {
			c.stop((*site).stopAsFormat9)
			c.first.unmarkRules(c.zk)
		},
		"format 8 after a crash, with a new disk": func(c storedMirror) {
			c.stop((*site).stopAsFormat9)
			c.first.host.Disk = vfstest.NewMem()
			c.first.unmarkRules(c.zk)
			c.first.leaveLevel(c.zk, 1)
		},
		"backup of format 9 beside migrated disks": func(c storedMirror) {
			c.stop((*site).stop)
			c.first.unmarkRules(c.zk)
			c.first.leaveLevel(c.zk, 2)
		},
		"format 13 with the note": func(c storedMirror) {
			c.stop((*site).stopAsFormat12)
			c.first.unmarkRules(c.zk)
			c.first.noteOldRules(c.zk)
		},
		"format 18 with the note": func(c storedMirror) {
			c.stop((*site).stop)
			c.first.noteOldRules(c.zk)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withStoredMirror(t, oneHour, func(c storedMirror) {
				stop(c)
				c.source.stop() // so the topic keeps its own retention.ms
				c.startAtOnce()
				rounds()
				for _, s := range []*site{c.first, c.second} {
					s.expireRecords(2 * time.Hour)
					s.expectRecords(0, 2)
				}

				c.source.start()
				c.source.must(c.source.trim(1))
				time.Sleep(time.Minute)
				c.first.expect(mirrorstatus.Following, 1, 2)
			})
		})
	}
}

func TestMigrationReachesARunningBroker(t *testing.T) {
	withStoredMirror(t, oneHour, func(c storedMirror) {
		c.first.noteOldRules(c.zk)
		c.second.continueOn(c.second.host)
		rounds()
		c.first.expireRecords(2 * time.Hour)
		c.first.expectRecords(0, 2)
	})
}

func TestMigrationLeavesAnOwnRetention(t *testing.T) {
	for name, stop := range map[string]func(c storedMirror){
		"format 18": func(c storedMirror) { c.stop((*site).stop) },
		"format 12 after a clean stop": func(c storedMirror) {
			c.stop((*site).stopAsFormat12)
			c.first.unmarkRules(c.zk)
		},
		"format 12 with a new disk": func(c storedMirror) {
			c.stop((*site).stopAsFormat12)
			c.first.host.Disk = vfstest.NewMem()
			c.first.unmarkRules(c.zk)
		},
		"format 12 after a crash, with an outdated disk": func(c storedMirror) {
			c.stop((*site).stopAsFormat9)
			c.first.unmarkRules(c.zk)
			c.first.leaveLevel(c.zk, feature.MirrorLevel)
		},
		"format 18 with an outdated disk": func(c storedMirror) { c.stop((*site).stopAsFormat9) },
	} {
		t.Run(name, func(t *testing.T) {
			withStoredMirror(t, "-1", func(c storedMirror) {
				c.source.must(c.source.trim(1))
				stop(c)
				c.startAtOnce()
				time.Sleep(time.Minute)
				c.first.expectRecords(0, 2)
				c.second.expectRecords(0, 2)
			})
		})
	}
}

// The first broker has missed the formats 10 to 12. The second one has a record that the source has deleted.
func TestOutdatedBrokerTakesNoOwnRetention(t *testing.T) {
	for name, start := range map[string]func(c storedMirror){
		"it starts first": func(c storedMirror) {
			c.first.start()
			rounds()
			c.second.start()
		},
		"both start at once": storedMirror.startAtOnce,
	} {
		t.Run(name, func(t *testing.T) {
			withStoredMirror(t, "-1", func(c storedMirror) {
				c.first.stopAsFormat9()
				c.source.must(c.source.trim(1))
				rounds()
				c.second.stopAsFormat12()
				c.first.unmarkRules(c.zk)
				start(c)
				time.Sleep(time.Minute)
				c.second.expectRecords(0, 2)
				if !c.first.mirror().OwnRetention() {
					t.Error("the mirror has lost its own retention")
				}
			})
		})
	}
}

func TestLateBrokerMigratesNothing(t *testing.T) {
	withStoredMirror(t, "-1", func(c storedMirror) {
		c.source.must(c.source.trim(1))
		c.second.stopAsFormat9()
		rounds()
		c.first.unmarkRules(c.zk)
		c.second.start()
		rounds()
		c.first.expect(mirrorstatus.Following, 0, 2)
	})
}

func TestMigratedMirrorKeepsALongerRetentionAfterTheSwitch(t *testing.T) {
	withSites(t, map[string]string{"retention.ms": oneHour}, func(t *testing.T, source, target *site) {
		source.write("a")
		target.follow(source, "config.retention.ms", "36000000")
		target.upgrade()
		target.failOver()
		target.expireRecords(9 * time.Hour)
		target.expectRecords(0, 1)
		target.expireRecords(11 * time.Hour)
		target.expectRecords(1, 1)
	})
}

func TestMirrorIsMigratedOnce(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		source.write("a")
		target.follow(source, "config.retention.ms", oneHour, "config.retention.bytes", "1000")
		log, err := os.Create(filepath.Join(t.TempDir(), "log"))
		target.must(err)
		defer log.Close()
		target.host.Logger = slog.New(slog.NewTextHandler(log, nil))
		source.stop() // so only the migration can mark the cluster
		target.noteOldRules(target.broker.Parts().ZK)
		target.upgrade()

		target.redefine("config.retention.ms", "-1")
		target.stopAsFormat9()
		target.start()
		if !target.mirror().OwnRetention() {
			t.Error("the mirror has lost its new retention")
		}
		lines, err := os.ReadFile(log.Name())
		target.must(err)
		const removed = `mirror=old removed="--config retention.ms=3600000 --config retention.bytes=1000"`
		if strings.Count(string(lines), removed) != 1 {
			t.Errorf("want one line with %s in\n%s", removed, lines)
		}
	})
}

func TestMigratedMirrorCopiesNamesWithUnderscores(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		target.follow(source, mirrorconfig.Topics, ".*")
		target.upgrade()
		simulator.CreateTopic(t, target.client, "__own", 1, nil)
		simulator.Produce(t, target.client, "__own", 1, "kept")
		simulator.CreateTopic(t, source.client, "__own", 1, nil)
		simulator.CreateTopic(t, source.client, "__new", 1, nil)
		rounds()
		if got := target.mirror().Names(); !slices.Equal(got, []string{"__new", "t"}) {
			t.Errorf("the mirror copies %v", got)
		}
		if got := simulator.Consume(t, target.host, "__own", 0, 1); !slices.Equal(got, []string{"kept"}) {
			t.Errorf("the cluster's own topic has %q", got)
		}
	})
}

func TestNotesEndWithTheirMirror(t *testing.T) {
	withSites(t, nil, func(t *testing.T, source, target *site) {
		setNote := func(key, value string) error {
			allBrokers := admin.Resource{Type: kmsg.ConfigResourceTypeBroker}
			return allBrokers.Alter(t.Context(), target.client, []admin.Property{{Name: mirrorconfig.Note("old", key), Value: value}}, nil)
		}
		target.failsWith(setNote(mirrorconfig.ACLsNote, mirrorconfig.ACLsPaused), "there is no mirror old")
		target.follow(source, "config.retention.ms", oneHour)
		target.upgrade()
		target.failsWith(setNote(mirrorconfig.ACLsNote, "old"), "the only note")
		target.failsWith(setNote("rules", "earlier"), "the only note")
		target.must(setNote(mirrorconfig.ACLsNote, mirrorconfig.ACLsPaused))
		target.failOver()
		target.must(mirrors.Delete(t.Context(), target.client, target.mirror()))
		rounds()
		left := slices.Collect(maps.Keys(target.broker.Parts().Settings.Broker().Mirrors))
		if slices.ContainsFunc(left, mirrorconfig.IsNote) {
			t.Errorf("these settings are left: %v", left)
		}
	})
}
