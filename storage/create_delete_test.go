package storage

import (
	"errors"
	"maps"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

func TestCreateBalancesDirectories(t *testing.T) {
	mem := vfstest.NewMem()
	s := loaded(t, mem, "/a", "/b", "/c")
	defer stop(t, s)
	for i := range int32(7) {
		mustCreate(t, s, tp("t", i))
	}
	count := map[string]int{}
	for _, d := range s.Dirs() {
		count[d.Path] = len(d.Partitions)
	}
	if !maps.Equal(count, map[string]int{"/a": 3, "/b": 2, "/c": 2}) {
		t.Errorf("partitions by directory %v, want 3, 2 and 2", count)
	}
	if err := s.Delete(tp("t", 2), tp("t", 5)); err != nil { // both in /c
		t.Fatal(err)
	}
	if log := mustCreate(t, s, tp("u", 0)); filepath.Dir(log.Dir()) != "/c" {
		t.Errorf("the next partition is in %s, want /c", log.Dir())
	}
}

func TestCreateIsIdempotentAndGuardsTheID(t *testing.T) {
	s := loaded(t, vfstest.NewMem(), "/a")
	defer stop(t, s)
	name, id := tp("t", 0), protocol.TopicID{9}
	first, err := s.Create(name, protocol.TopicID{}, smallTopic(), true)
	if err != nil {
		t.Fatal(err)
	}
	again, err := s.Create(name, id, smallTopic(), false)
	if err != nil || again != first || first.Metadata.TopicID() != id {
		t.Errorf("the second creation returned log %p with id %v, error %v; want %p with %v", again, first.Metadata.TopicID(), err, first, id)
	}
	if _, err := s.Create(name, protocol.TopicID{8}, smallTopic(), false); !errors.Is(err, kerr.InconsistentTopicID) {
		t.Errorf("creation with another topic id: error %v, want InconsistentTopicID", err)
	}
	if _, err := s.Create(tp(strings.Repeat("x", 249), 123456), id, smallTopic(), true); !errors.Is(err, kerr.InvalidTopicException) {
		t.Errorf("creation with a name that is too long: error %v, want InvalidTopicException", err)
	}
}

func TestDeleteMovesAside(t *testing.T) {
	mem := vfstest.NewMem()
	s := loaded(t, mem, "/a")
	name := tp("t", 0)
	log := mustCreate(t, s, name)
	fill(t, log, 5)
	log.AdvanceHighWatermark(10)
	for kind := range checkpointKinds {
		if err := s.Directories[0].checkpoints.update(kind); err != nil {
			t.Fatal(err)
		}
	}
	r, err := log.Reader.Read(0, 1<<20, 10, true)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Delete(name); err != nil {
		t.Fatal(err)
	}
	if data, err := r.AppendTo(nil); err != nil || len(data) == 0 {
		t.Errorf("a read that began before the deletion got %d bytes, error %v; want some", len(data), err)
	}
	r.Release()
	if _, ok := s.Log(name); ok {
		t.Error("the deleted partition can still be found")
	}
	if err := appendOne(log); !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("append to a deleted log: error %v, want KafkaStorageError", err)
	}
	if err := s.Delete(name); err != nil {
		t.Errorf("deleting what is not there: %v", err)
	}
	aside := deleteDirs(t, mem, "/a")
	if len(aside) != 1 || exists(t, mem, "/a/t-0") {
		t.Fatalf("deleted directories %v, t-0 exists %v; want one and false", aside, exists(t, mem, "/a/t-0"))
	}
	// The new partition must not get the old one's entries.
	again := mustCreate(t, s, name)
	if again.EndOffset() != 0 {
		t.Errorf("the new log ends at %d, want 0", again.EndOffset())
	}
	for kind := range checkpointKinds {
		if claim, found := checkpoint(t, mem, "/a", kind)[name]; found && claim != 0 {
			t.Errorf("%s has %d for the new log, want 0", checkpointFiles[kind], claim)
		}
	}
	now := time.Now()
	if err := s.Directories[0].removeDeleted(now.Add(defaultDeleteDelay/2), defaultDeleteDelay); err != nil || len(deleteDirs(t, mem, "/a")) != 1 {
		t.Errorf("the deleted directory was removed before the delay, error %v", err)
	}
	stop(t, s)

	// The delay begins again with the next start.
	s = loaded(t, mem, "/a")
	defer stop(t, s)
	if _, ok := s.Log(name); !ok {
		t.Error("the new partition disappeared with the deleted one")
	}
	if err := s.Directories[0].removeDeleted(time.Now().Add(2*defaultDeleteDelay), defaultDeleteDelay); err != nil || len(deleteDirs(t, mem, "/a")) != 0 {
		t.Errorf("the deleted directory was not removed after the delay, error %v", err)
	}
}

func deleteDirs(t *testing.T, fsys vfs.FS, dir string) []string {
	t.Helper()
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), deleteSuffix) {
			names = append(names, e.Name())
		}
	}
	return names
}
