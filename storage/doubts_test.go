package storage

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// loadedAfterBoot is loaded on a machine with this boot id. Without an id, files cannot be told apart.
func loadedAfterBoot(t *testing.T, fsys vfs.FS, boot string, dirs ...string) *Store {
	t.Helper()
	fileID := func(path string) (string, error) {
		if boot == "" {
			return "", errors.New("no boot id")
		}
		return boot + path, nil
	}
	s, err := Open(Config{Storage: config.Storage{Dirs: dirs}, FileID: fileID}, fsys, commitlog.NewFileCache(50), nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.Identify(1, "c"), load(s)); err != nil {
		t.Fatal(err)
	}
	return s
}

// killed ends a Store as kill -9 does, and returns its disk.
func killed(t *testing.T, s *Store, mem *vfstest.Mem) *vfstest.Mem {
	t.Helper()
	next := mem.Kill()
	_ = s.Stop(t.Context()) // it fails, because the disk is gone
	return next
}

func wantDoubt(t *testing.T, s *Store, when string, want replicastatus.Doubt) {
	t.Helper()
	if got := s.Doubts.Of(tp("t", 0)); got != want {
		t.Errorf("%s: the doubt is %v, want %v", when, got, want)
	}
}

func TestDoubtAfterStart(t *testing.T) {
	for _, c := range []struct {
		name          string
		first, second string // boot ids
		kill          bool
		file          string // replaces the file of doubts; "-" removes it
		want          replicastatus.Doubt
	}{
		{"kill -9", "1", "1", true, "", replicastatus.NoDoubt},
		{"a clean stop and a reboot", "1", "2", false, "", replicastatus.NoDoubt},
		{"a power failure", "1", "2", true, "", replicastatus.Rebooted},
		{"a crash without boot ids", "", "", true, "", replicastatus.Rebooted},
		{"a clean stop of Kafka", "1", "1", false, "-", replicastatus.NoDoubt},
		{"a crash of Kafka", "1", "1", true, "-", replicastatus.Rebooted},
		{"a damaged file", "1", "1", false, "\x00\x00", replicastatus.Rebooted},
		{"a file of a later release", "1", "1", false, `{"version":2}`, replicastatus.Rebooted},
	} {
		mem := vfstest.NewMem()
		s := loadedAfterBoot(t, mem, c.first, "/a")
		fill(t, mustCreate(t, s, tp("t", 0)), 3)
		if c.kill {
			mem = killed(t, s, mem)
		} else {
			stop(t, s)
		}
		if c.file == "-" {
			if err := mem.Remove("/a/" + doubtsFileName); err != nil {
				t.Fatal(err)
			}
		} else if c.file != "" {
			put(t, mem, "/a/"+doubtsFileName, c.file)
		}
		s = loadedAfterBoot(t, mem, c.second, "/a")
		wantDoubt(t, s, c.name, c.want)
		stop(t, s)
	}
}

// Neither a crash nor a clean stop ends a doubt. Clear does.
func TestDoubtLastsUntilItIsCleared(t *testing.T) {
	mem := vfstest.NewMem()
	s := loadedAfterBoot(t, mem, "1", "/a", "/b")
	s.Doubts.NoteMissing(tp("t", 0), true)
	if _, err := s.Create(tp("t", 0), protocol.TopicID{1}, smallTopic(), false); err != nil {
		t.Fatal(err)
	}
	mem = killed(t, s, mem)
	s = loadedAfterBoot(t, mem, "1", "/a", "/b")
	wantDoubt(t, s, "after kill -9", replicastatus.Missing)
	stop(t, s)
	s = loadedAfterBoot(t, mem, "2", "/b", "/a")
	wantDoubt(t, s, "after a clean stop", replicastatus.Missing)
	s.Doubts.Clear(tp("t", 0))
	stop(t, s)
	s = loadedAfterBoot(t, mem, "2", "/a", "/b")
	wantDoubt(t, s, "after Clear", replicastatus.NoDoubt)
	stop(t, s)
}

// The log may be in the directory that is offline, and come back with it.
func TestLogIsNotMissingWhileADirectoryIsOffline(t *testing.T) {
	mem := vfstest.NewMem()
	put(t, mem, "/b", "a file instead of the directory")
	s := loadedAfterBoot(t, mem, "1", "/a", "/b")
	defer stop(t, s)
	s.Doubts.NoteMissing(tp("t", 0), true)
	wantDoubt(t, s, "with an offline directory", replicastatus.NoDoubt)
}

func TestNewPartitionHasNoDoubt(t *testing.T) {
	s := loadedAfterBoot(t, vfstest.NewMem(), "1", "/a")
	defer stop(t, s)
	s.Doubts.NoteMissing(tp("t", 0), true) // of an earlier topic with this name
	mustCreate(t, s, tp("t", 0))
	wantDoubt(t, s, "after its creation", replicastatus.NoDoubt)
}

// The recovery point proves a loss where the high watermark does not. The log ends before its emptied segments, so that a
// follower replicates their records again.
func TestLostSyncedRecordsMakeALogShort(t *testing.T) {
	mem := vfstest.NewMem()
	s := loadedAfterBoot(t, mem, "1", "/a")
	fill(t, mustCreate(t, s, tp("t", 0)), 20)
	stop(t, s)
	entries, err := mem.ReadDir("/a/t-0")
	if err != nil {
		t.Fatal(err)
	}
	var segments []string
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".log") {
			segments = append(segments, "/a/t-0/"+e.Name())
		}
	}
	if len(segments) < 3 {
		t.Fatalf("%d segments, want at least three", len(segments))
	}
	for _, name := range segments[1:] {
		f, err := mem.OpenFile(name, os.O_WRONLY|os.O_TRUNC, 0)
		if err != nil {
			t.Fatal(err)
		}
		f.Close()
	}
	s = loadedAfterBoot(t, mem, "1", "/a")
	defer stop(t, s)
	wantDoubt(t, s, "after the loss", replicastatus.Short)
	if log, _ := s.Log(tp("t", 0)); log.SegmentCount() != 1 {
		t.Errorf("the log has %d segments and ends at %d, want only the first segment", log.SegmentCount(), log.EndOffset())
	}
}
