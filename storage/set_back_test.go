package storage

import (
	"encoding/json"
	"errors"
	"io/fs"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/config"
	"github.com/gracchus-mq/gracchus/protocol/replicastatus"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// notRegistered is the broker epoch of a process that has certainly not registered.
const notRegistered = 0

// openedAfterRegistration opens a Store whose broker has last registered with the epoch last. This process gets the epoch current.
func openedAfterRegistration(t *testing.T, fsys vfs.FS, last, current int64, dirs ...string) *Store {
	t.Helper()
	sameBoot := func(path string) (string, error) { return path, nil }
	s, err := Open(Config{Storage: config.Storage{Dirs: dirs}, FileID: sameBoot}, fsys, commitlog.NewFileCache(50), nil)
	must(t, err)
	must(t, s.Identify(1, "c"))
	s.TrackRegistrations(Registrations{Last: last, Current: func() (int64, bool) { return current, current != notRegistered }})
	return s
}

func loadedAfterRegistration(t *testing.T, fsys vfs.FS, last, current int64, dirs ...string) *Store {
	t.Helper()
	s := openedAfterRegistration(t, fsys, last, current, dirs...)
	must(t, load(s))
	return s
}

// stoppedInEpoch10 returns a disk after a clean stop. Directory number i has the log t-i.
func stoppedInEpoch10(t *testing.T, dirs ...string) *vfstest.Mem {
	t.Helper()
	mem := vfstest.NewMem()
	s := loadedAfterRegistration(t, mem, 0, 10, dirs...)
	for i := range dirs {
		fill(t, mustCreate(t, s, tp("t", int32(i))), 3)
	}
	s.Doubts.AllMissingNoted()
	must(t, s.Stop(t.Context()))
	return mem
}

func TestMarkerShowsSetBack(t *testing.T) {
	for _, c := range []struct {
		name   string
		marker string // replaces the marker, unless it is empty
		last   int64
		want   replicastatus.Doubt
	}{
		{"the last registration", "", 10, replicastatus.NoDoubt},
		{"no controller has stored the last one", "", 7, replicastatus.NoDoubt},
		{"ZooKeeper was restored", "", 0, replicastatus.NoDoubt},
		{"a later registration", "", 11, replicastatus.Outdated},
		{"Kafka's marker", `{"version":0,"brokerEpoch":-1}`, 11, replicastatus.NoDoubt},
		{"no epoch", `{"version":0}`, 11, replicastatus.NoDoubt},
		{"an invalid marker", `{"version":0,"brokerEpoch":1`, 11, replicastatus.NoDoubt},
	} {
		mem := stoppedInEpoch10(t, "/a")
		if c.marker != "" {
			must(t, vfs.WriteFileAtomic(mem, "/a/"+cleanShutdownFile, []byte(c.marker)))
		}
		s := loadedAfterRegistration(t, mem, c.last, 20, "/a")
		wantDoubt(t, s, c.name, c.want)
		must(t, s.Stop(t.Context()))
	}
}

func TestMarkerAfterRunWithoutRegistration(t *testing.T) {
	for current, want := range map[int64]string{
		notRegistered: `{"version":0,"brokerEpoch":10}`,
		-1:            `{"version":0,"brokerEpoch":-1}`,
		20:            `{"version":0,"brokerEpoch":20}`,
	} {
		mem := stoppedInEpoch10(t, "/a")
		must(t, loadedAfterRegistration(t, mem, 10, current, "/a").Stop(t.Context()))
		if got := get(t, mem, "/a/"+cleanShutdownFile); got != want {
			t.Errorf("after a run with epoch %d the marker is %s, want %s", current, got, want)
		}
	}
}

func TestSetBackOutlastsCrashes(t *testing.T) {
	mem := stoppedInEpoch10(t, "/a")
	s := openedAfterRegistration(t, mem, 11, notRegistered, "/a")
	_, err := s.Directories[0].beginLoading()
	must(t, err)
	mem = killed(t, s, mem)
	for _, when := range []string{"a crash before the doubts are saved", "a crash after that"} {
		s = loadedAfterRegistration(t, mem, 11, 20, "/a")
		wantDoubt(t, s, when, replicastatus.Outdated)
		mem = killed(t, s, mem)
	}
	var saved savedDoubts
	must(t, json.Unmarshal([]byte(get(t, mem, "/a/"+doubtsFileName)), &saved))
	if !slices.Equal(saved.Short["t"], []int32{0}) || len(saved.Rebooted) > 0 {
		t.Errorf("an earlier release does not take the log for a short one: %+v", saved)
	}

	s = loadedAfterRegistration(t, mem, 20, 30, "/a")
	s.Doubts.NoteMissing(tp("later", 0))
	if got, want := s.Doubts.Evidence(tp("later", 0)), (Evidence{Doubt: replicastatus.Missing, Limit: replicastatus.NoLimit}); got != want {
		t.Errorf("a log that the old copy lacks has %+v, want %+v", got, want)
	}
	s.Doubts.Clear(tp("t", 0))
	must(t, s.Stop(t.Context()))
	s = loadedAfterRegistration(t, mem, 30, 40, "/a")
	wantDoubt(t, s, "after it has caught up", replicastatus.NoDoubt)
	must(t, s.Stop(t.Context()))
}

func TestOneOfTwoDirectoriesIsSetBack(t *testing.T) {
	mem := stoppedInEpoch10(t, "/a", "/b")
	must(t, vfs.WriteFileAtomic(mem, "/b/"+cleanShutdownFile, []byte(`{"version":0,"brokerEpoch":11}`)))
	s := loadedAfterRegistration(t, mem, 11, 20, "/a", "/b")
	wantDoubt(t, s, "the old directory", replicastatus.Outdated)
	if got := s.Doubts.Of(tp("t", 1)); got != replicastatus.NoDoubt {
		t.Errorf("the other directory has the doubt %v", got)
	}
	must(t, s.Stop(t.Context()))
}

func TestOfflineDirectoryIsNotSetBack(t *testing.T) {
	mem := stoppedInEpoch10(t, "/a", "/b")
	s := openedAfterRegistration(t, mem, 10, 20, "/a", "/b")
	s.Directories[0].fail(errors.New("not mounted"))
	must(t, load(s))
	must(t, s.Stop(t.Context()))
	for _, when := range []string{"the disk is back", "the start after a failed one"} {
		s = loadedAfterRegistration(t, mem, 20, notRegistered, "/a", "/b")
		wantDoubt(t, s, when, replicastatus.NoDoubt)
		must(t, s.Stop(t.Context()))
	}
	if _, err := mem.Stat("/a/" + oldMarkerFile); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the old marker is left: %v", err)
	}
}

func TestDirectoryThatKafkaMayHaveLeftOutIsNotSetBack(t *testing.T) {
	mem := stoppedInEpoch10(t, "/a", "/b")
	must(t, vfs.WriteFileAtomic(mem, "/b/"+cleanShutdownFile, []byte(`{"version":0,"brokerEpoch":-1}`)))
	s := loadedAfterRegistration(t, mem, 11, 20, "/a", "/b")
	wantDoubt(t, s, "after Kafka", replicastatus.NoDoubt)
	must(t, s.Stop(t.Context()))
}

func TestNoteSetBackIsDurable(t *testing.T) {
	mem := stoppedInEpoch10(t, "/a")
	s := loadedAfterRegistration(t, mem, 10, 20, "/a")
	s.NoteSetBack(tp("t", 0), 3, 9, false)
	must(t, s.Doubts.SaveRaised())
	s = loadedAfterRegistration(t, killed(t, s, mem), 20, 30, "/a")
	wantDoubt(t, s, "after kill -9", replicastatus.Outdated)
	must(t, s.Stop(t.Context()))
}
