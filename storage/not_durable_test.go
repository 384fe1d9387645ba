package storage

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// loadedWith is loadedAfterBoot with this configuration for all topics.
func loadedWith(t *testing.T, mem *vfstest.Mem, boot string, topic *config.Topic, dirs ...string) *Store {
	t.Helper()
	fileID := func(path string) (string, error) { return boot + path, nil }
	s, err := Open(Config{Storage: config.Storage{Dirs: dirs}, FileID: fileID}, mem, commitlog.NewFileCache(50), nil)
	must(t, err)
	must(t, s.Identify(1, "c"))
	must(t, s.Load(t.Context(), func(string) *config.Topic { return topic }))
	return s
}

// evidenceOf returns the evidence about t-0 after the broker has got its role.
func evidenceOf(s *Store, topic *config.Topic) Evidence {
	if _, found := s.Log(tp("t", 0)); !found {
		s.Doubts.NoteMissing(tp("t", 0), topic.IsDurable())
	}
	return s.Doubts.Evidence(tp("t", 0))
}

var (
	mayHaveLostAny = Evidence{Doubt: replicastatus.Rebooted, AfterReboot: true, Limit: replicastatus.NoLimit}
	hasLostNothing = Evidence{Doubt: replicastatus.Rebooted, AfterReboot: true, WasDurable: true}
)

func TestEvidenceAfterAReboot(t *testing.T) {
	remove := func(path string) func(*vfstest.Mem) error {
		return func(m *vfstest.Mem) error { return m.RemoveAll(path) }
	}
	write := func(name, content string) func(*vfstest.Mem) error {
		return func(m *vfstest.Mem) error { return vfs.WriteFileAtomic(m, "/a/"+name, []byte(content)) }
	}
	missing := Evidence{Doubt: replicastatus.Missing, AfterReboot: true}
	missingAny := Evidence{Doubt: replicastatus.Missing, AfterReboot: true, Limit: replicastatus.NoLimit}
	newDisk := Evidence{Doubt: replicastatus.Missing, Limit: replicastatus.NoLimit}
	both := []string{"/a", "/b"}
	for _, c := range []struct {
		name   string
		topic  *config.Topic
		change func(*vfstest.Mem) error
		dirs   []string
		want   Evidence
	}{
		{"a durable log", durableTopic(), nil, both, hasLostNothing},
		{"a log that is not durable", smallTopic(), nil, both, mayHaveLostAny},
		{"a crash of Kafka", smallTopic(), remove(journalPath), both, Evidence{Doubt: replicastatus.Rebooted, AfterReboot: true}},
		{"format 14", durableTopic(), write(doubtsFileName, `{"version":1,"format":14,"lock":"1/a/.lock"}`), both, mayHaveLostAny},
		{"format 15 with a limit", durableTopic(), write(limitsFile, "0\n1\nt 0 10000\n"), both, mayHaveLostAny},
		{"format 15 with the limit of another log", durableTopic(), write(limitsFile, "0\n1\nt 1 10000\n"), both, hasLostNothing},
		{"a durable log without a trace", durableTopic(), remove("/a/t-0"), both, missing},
		{"another log without a trace", smallTopic(), remove("/a/t-0"), both, missingAny},
		{"a new disk", durableTopic(), remove("/a"), both, newDisk},
		{"a directory that has left log.dirs", durableTopic(), nil, []string{"/b"}, newDisk},
	} {
		t.Run(c.name, func(t *testing.T) {
			mem := vfstest.NewMem()
			s := loadedWith(t, mem, "1", c.topic, both...)
			s.Doubts.AllMissingNoted()
			log, err := s.Create(tp("t", 0), protocol.TopicID{1}, c.topic, true)
			must(t, err)
			fill(t, log, 1)
			mem = killed(t, s, mem)
			if c.change != nil {
				must(t, c.change(mem))
			}
			for _, when := range []string{"at first", "after a clean stop"} {
				s = loadedWith(t, mem, "2", c.topic, c.dirs...)
				if got := evidenceOf(s, c.topic); got != c.want {
					t.Errorf("%s: %+v, want %+v", when, got, c.want)
				}
				_, err := s.Create(tp("t", 0), protocol.TopicID{1}, c.topic, false)
				must(t, err)
				stop(t, s)
			}
			if exists(t, mem, "/a/"+limitsFile) {
				t.Error("the file of the earlier format is still there")
			}
		})
	}
}

// The log is not durable at first, and has unsynced records. The start after the power failure finds the topic durable.
func TestLogThatHasBecomeDurable(t *testing.T) {
	for _, c := range []struct {
		name          string
		beforeFailure func(*testing.T, *Store)
		want          Evidence
	}{
		{"while the broker was down", func(*testing.T, *Store) {}, mayHaveLostAny},
		{"while it ran", func(_ *testing.T, s *Store) { s.SetTopicConfig("t", durableTopic()) }, hasLostNothing},
		{"as a new topic", func(t *testing.T, s *Store) {
			must(t, s.Delete(tp("t", 0)))
			log, err := s.Create(tp("t", 0), protocol.TopicID{2}, durableTopic(), true)
			must(t, err)
			fill(t, log, 3)
		}, hasLostNothing},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				mem := vfstest.NewMem()
				s := loadedWith(t, mem, "1", smallTopic(), "/a")
				must(t, s.Start(t.Context()))
				defer stop(t, s)
				fill(t, mustCreate(t, s, tp("t", 0)), 3)
				time.Sleep(2 * defaultPollInterval)
				c.beforeFailure(t, s)
				time.Sleep(2 * defaultPollInterval)

				after := loadedWith(t, mem.Crash(rand.New(vfstest.KeepsNothing{})), "2", durableTopic(), "/a")
				defer stop(t, after)
				if got := evidenceOf(after, durableTopic()); got != c.want {
					t.Errorf("the evidence is %+v, want %+v", got, c.want)
				}
				if log, _ := after.Log(tp("t", 0)); c.want.WasDurable && log.EndOffset() != 6 {
					t.Errorf("the log ends at %d, want 6", log.EndOffset())
				}
			})
		})
	}
}

// A follower does not sync a gap. Its loss must not look like a certain loss of records.
func TestLostGapProvesNoLoss(t *testing.T) {
	mem := vfstest.NewMem()
	s := loadedWith(t, mem, "1", smallTopic(), "/a")
	defer stop(t, s)
	log := mustCreate(t, s, tp("t", 0))
	fill(t, log, 1)
	must(t, log.Flusher.Sync(log.EndOffset()))
	must(t, log.AppendGap(100_000, 7))
	must(t, log.AppendGap(200_000, 8))
	log.AdvanceHighWatermark(200_000)
	must(t, s.Directories[0].checkpoints.update(highWatermarks))

	after := loadedWith(t, mem.Crash(rand.New(vfstest.KeepsNothing{})), "2", smallTopic(), "/a")
	defer stop(t, after)
	if got := evidenceOf(after, smallTopic()); got != mayHaveLostAny {
		t.Errorf("the evidence is %+v, want %+v", got, mayHaveLostAny)
	}
}
