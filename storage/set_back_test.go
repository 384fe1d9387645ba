package storage

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol/report/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// openedExpecting opens a Store whose ZooKeeper has these generations.
func openedExpecting(t *testing.T, fsys vfs.FS, stored map[string]int64, dirs ...string) *Store {
	t.Helper()
	sameBoot := func(path string) (string, error) { return path, nil }
	s, err := Open(Config{Storage: config.Storage{Dirs: dirs}, FileID: sameBoot}, fsys, commitlog.NewFileCache(50), nil)
	must(t, err)
	must(t, s.Identify(1, "c"))
	s.Generations.Expect(stored)
	return s
}

func loadedExpecting(t *testing.T, fsys vfs.FS, stored map[string]int64, dirs ...string) *Store {
	t.Helper()
	s := openedExpecting(t, fsys, stored, dirs...)
	must(t, load(s))
	return s
}

// stoppedInGeneration2 returns a disk after a clean stop, with both generations that it has had. Directory number i has the log t-i.
// older has the file of the first directory in generation 1.
func stoppedInGeneration2(t *testing.T, dirs ...string) (mem *vfstest.Mem, first, second map[string]int64, older []byte) {
	t.Helper()
	mem = vfstest.NewMem()
	s := loadedExpecting(t, mem, nil, dirs...)
	first = s.Generations.Advance(t.Context(), false)
	older = []byte(get(t, mem, dirs[0]+"/"+generationFile))
	for i := range dirs {
		fill(t, mustCreate(t, s, tp("t", int32(i))), 3)
	}
	s.Doubts.AllMissingNoted()
	second = s.Generations.Advance(t.Context(), false)
	must(t, s.Stop(t.Context()))
	return mem, first, second, older
}

func TestGenerationShowsSetBack(t *testing.T) {
	const path = "/a/" + generationFile
	for _, name := range []string{"equal", "a crash before ZooKeeper's write", "a restored ZooKeeper", "older", "older and damaged", "missing"} {
		mem, first, stored, older := stoppedInGeneration2(t, "/a", "/b")
		want, reports := replicastatus.NoDoubt, 0
		switch name {
		case "a crash before ZooKeeper's write":
			stored = first
		case "a restored ZooKeeper":
			stored = nil
		case "older":
			must(t, vfs.WriteFileAtomic(mem, path, older))
			want, reports = replicastatus.Outdated, 1
		case "older and damaged":
			older[0] ^= 1
			must(t, vfs.WriteFileAtomic(mem, path, older))
			reports = 1
		case "missing":
			must(t, mem.Remove(path))
		}
		s := loadedExpecting(t, mem, stored, "/a", "/b")
		wantDoubt(t, s, name, want)
		if got := s.Doubts.Of(tp("t", 1)); got != replicastatus.NoDoubt {
			t.Errorf("%s: the other directory has the doubt %v", name, got)
		}
		if got := s.Damage.Ended(); len(got) != reports {
			t.Errorf("%s: the reports are %+v, want %d", name, got, reports)
		}
		if got := s.Generations.Advance(t.Context(), false); len(got) != 2 {
			t.Errorf("%s: two directories have the generations %v", name, got)
		}
		must(t, s.Stop(t.Context()))
	}
}

func TestSetBackOutlastsCrashes(t *testing.T) {
	mem, _, stored, older := stoppedInGeneration2(t, "/a")
	must(t, vfs.WriteFileAtomic(mem, "/a/"+generationFile, older))
	s := openedExpecting(t, mem, stored, "/a")
	_, err := s.Directories[0].beginLoading()
	must(t, err)
	mem = killed(t, s, mem)
	for _, when := range []string{"a crash before the doubts are saved", "a crash after the next generation"} {
		s = loadedExpecting(t, mem, stored, "/a")
		wantDoubt(t, s, when, replicastatus.Outdated)
		stored = s.Generations.Advance(t.Context(), false)
		mem = killed(t, s, mem)
	}
	var saved savedDoubts
	must(t, json.Unmarshal([]byte(get(t, mem, "/a/"+doubtsFileName)), &saved))
	if !slices.Equal(saved.Short["t"], []int32{0}) || len(saved.Rebooted) > 0 {
		t.Errorf("the file does not list the log as a short one: %+v", saved)
	}

	s = loadedExpecting(t, mem, stored, "/a")
	s.Doubts.NoteMissing(tp("later", 0), true)
	if got, want := s.Doubts.Evidence(tp("later", 0)), (Evidence{Doubt: replicastatus.Missing, Limit: replicastatus.NoLimit}); got != want {
		t.Errorf("a log that the old copy lacks has %+v, want %+v", got, want)
	}
	s.Doubts.Clear(tp("t", 0))
	must(t, s.Stop(t.Context()))
	s = loadedExpecting(t, mem, stored, "/a")
	wantDoubt(t, s, "after it has caught up", replicastatus.NoDoubt)
	must(t, s.Stop(t.Context()))
}

func TestOfflineDirectoryKeepsItsGeneration(t *testing.T) {
	mem, _, stored, older := stoppedInGeneration2(t, "/a", "/b")
	s := openedExpecting(t, mem, stored, "/a", "/b")
	s.Directories[0].fail(errors.New("not mounted"))
	must(t, load(s))
	stored = s.Generations.Advance(t.Context(), false)
	must(t, s.Stop(t.Context()))

	s = loadedExpecting(t, mem, stored, "/a", "/b")
	wantDoubt(t, s, "the disk is back", replicastatus.NoDoubt)
	must(t, s.Stop(t.Context()))
	must(t, vfs.WriteFileAtomic(mem, "/a/"+generationFile, older))
	s = loadedExpecting(t, mem, stored, "/a", "/b")
	wantDoubt(t, s, "an older copy is back", replicastatus.Outdated)
	must(t, s.Stop(t.Context()))
}

func TestIdleDirectoryKeepsItsGeneration(t *testing.T) {
	mem, _, stored, _ := stoppedInGeneration2(t, "/a")
	s := loadedExpecting(t, mem, stored, "/a")
	stored = s.Generations.Advance(t.Context(), false)
	if next := s.Generations.Advance(t.Context(), true); !maps.Equal(next, stored) {
		t.Errorf("the generations have changed from %v to %v", stored, next)
	}
	must(t, s.Stop(t.Context()))
}

func TestNoteSetBackIsDurable(t *testing.T) {
	mem, _, stored, _ := stoppedInGeneration2(t, "/a")
	s := loadedExpecting(t, mem, stored, "/a")
	s.NoteSetBack(tp("t", 0), 3, 9, false)
	must(t, s.Doubts.SaveRaised())
	s = loadedExpecting(t, killed(t, s, mem), stored, "/a")
	wantDoubt(t, s, "after kill -9", replicastatus.Outdated)
	must(t, s.Stop(t.Context()))
}

func TestOlderSegmentAfterCleanStop(t *testing.T) {
	for _, losesRecoveryPoints := range []bool{false, true} {
		mem, _, stored, _ := stoppedInGeneration2(t, "/a")
		must(t, vfs.WriteFileAtomic(mem, "/a/t-0/00000000000000000000.log", nil))
		want, file := replicastatus.Short, "/a/t-0/00000000000000000000.log"
		if losesRecoveryPoints {
			want, file = replicastatus.Rebooted, "/a/"+recoveryPointFile
			damaged := []byte(get(t, mem, file))
			damaged[len(damaged)-2] ^= 1
			must(t, vfs.WriteFileAtomic(mem, file, damaged))
			must(t, mem.Remove("/a/"+highWatermarkFile))
		}
		s := loadedExpecting(t, mem, stored, "/a")
		wantDoubt(t, s, file, want)
		if got := s.Damage.Ended(); !slices.ContainsFunc(got, func(d replicastatus.Damage) bool { return d.File == file }) {
			t.Errorf("no report names %s: %+v", file, got)
		}
		must(t, s.Stop(t.Context()))
	}
}
