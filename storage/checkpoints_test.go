package storage

import (
	"path/filepath"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// checkpoint reads a checkpoint file.
func checkpoint(t *testing.T, fsys vfs.FS, dir string, kind checkpointKind) map[protocol.TopicPartition]int64 {
	t.Helper()
	name := filepath.Join(dir, checkpointFiles[kind])
	if !exists(t, fsys, name) {
		return nil
	}
	offsets, err := parseCheckpoint([]byte(get(t, fsys, name)))
	if err != nil {
		t.Fatal(err)
	}
	return offsets
}

// The cleaner's entries stay unchanged, except those of partitions that are gone or end below
// the entry.
func TestCleanerCheckpointIsPreserved(t *testing.T) {
	mem := vfstest.NewMem()
	s := loaded(t, mem, "/a")
	for i := range int32(3) {
		fill(t, mustCreate(t, s, tp("t", i)), 10)
	}
	stop(t, s)
	before := "0\n2\nt 1 17\nt 0 5\n"
	put(t, mem, "/a/"+cleanerFile, before)
	s = loaded(t, mem, "/a")
	stop(t, s)
	before = get(t, mem, "/a/"+cleanerFile)
	if !hasTrailer([]byte(before)) || withoutTrailer(before) != "0\n2\nt 0 5\nt 1 17\n" {
		t.Errorf("the checkpoint is %q, want its entries with a checksum", before)
	}
	stop(t, loaded(t, mem, "/a"))
	if got := get(t, mem, "/a/"+cleanerFile); got != before {
		t.Errorf("the unchanged checkpoint was written again: %q", got)
	}
	s = loaded(t, mem, "/a")
	if err := s.Delete(tp("t", 0)); err != nil {
		t.Fatal(err)
	}
	stop(t, s)
	if got := withoutTrailer(get(t, mem, "/a/"+cleanerFile)); got != "0\n1\nt 1 17\n" {
		t.Errorf("after the deletion of t-0 the checkpoint is %q, want only t 1", got)
	}
	put(t, mem, "/a/"+cleanerFile, "0\n2\nt 1 17\nt 2 21\n")
	stop(t, loaded(t, mem, "/a"))
	if got := withoutTrailer(get(t, mem, "/a/"+cleanerFile)); got != "0\n1\nt 1 17\n" {
		t.Errorf("the checkpoint is %q, want no entry above the end of t-2", got)
	}
}

func TestCheckpointIsWrittenOnceForAChange(t *testing.T) {
	faults := vfstest.NewFaults(vfstest.NewMem())
	s := loaded(t, faults, "/a")
	defer stop(t, s)
	for i := range int32(3) {
		fill(t, mustCreate(t, s, tp("t", i)), 1)
	}
	update := func() (operations int64) {
		before := faults.Calls()
		if err := s.Directories[0].checkpoints.update(recoveryPoints); err != nil {
			t.Fatal(err)
		}
		return faults.Calls() - before
	}
	if update() == 0 || update() != 0 {
		t.Error("after creations: want one write")
	}
	if err := s.Delete(tp("t", 1)); err != nil {
		t.Fatal(err)
	}
	if update() == 0 || update() != 0 {
		t.Error("after a deletion: want one write")
	}
}

// A lowered start offset must be lowered in its checkpoint before anything is appended. The
// next start empties a log that ends below its start offset.
func TestTruncationBelowTheStartOutlivesAKill(t *testing.T) {
	mem := vfstest.NewMem()
	s := loaded(t, mem, "/a")
	defer stop(t, s)
	log := mustCreate(t, s, tp("t", 0))
	fill(t, log, 5)
	log.AdvanceHighWatermark(10)
	if err := log.Retention.AdvanceStartOffset(7); err != nil {
		t.Fatal(err)
	}
	if err := log.Flusher.Sync(log.EndOffset()); err != nil {
		t.Fatal(err)
	}
	if err := s.Directories[0].checkpoints.update(logStarts); err != nil {
		t.Fatal(err)
	}
	if err := log.TruncateTo(2); err != nil {
		t.Fatal(err)
	}
	fill(t, log, 1)
	again := loaded(t, mem.Kill(), "/a")
	defer stop(t, again)
	if log, ok := again.Log(tp("t", 0)); !ok || log.StartOffset() != 2 || log.EndOffset() != 4 {
		t.Errorf("is [%d, %d), want [2, 4)", log.StartOffset(), log.EndOffset())
	}
}
