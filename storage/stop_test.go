package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// stepFS records when logs are written, synced and written back together.
type stepFS struct {
	vfs.FS
	steps chan string // large enough
}

type stepFile struct {
	vfs.File
	steps chan string
}

func (f stepFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	file, err := f.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return stepFile{file, f.steps}, nil
}

func (f stepFS) WriteBack(name string) error {
	f.steps <- "write back " + name
	return f.FS.WriteBack(name)
}

func (f stepFile) Truncate(size int64) error {
	if strings.HasSuffix(f.Name(), ".index") {
		f.steps <- "seal"
	}
	return f.File.Truncate(size)
}

func (f stepFile) Sync() error {
	if strings.HasSuffix(f.Name(), ".log") {
		f.steps <- "sync"
	}
	return f.File.Sync()
}

// With many logs, all are sealed first, then the file system writes them together, and only
// then they are synced one by one. This is not done for a few logs or for logs without new
// records.
func TestStopWritesAllBeforeItWaits(t *testing.T) {
	mem := vfstest.NewMem()
	steps := make(chan string, 10000)
	open := func() *Store { return loaded(t, stepFS{mem, steps}, "/a") }
	stopped := func(s *Store) (seals, writeBacks, syncs int) {
		for len(steps) > 0 {
			<-steps
		}
		stop(t, s)
		for len(steps) > 0 {
			switch step := <-steps; {
			case step == "seal":
				if seals++; writeBacks > 0 {
					t.Error("a log was sealed after the write-back of all")
				}
			case step == "sync":
				if syncs++; writeBacks == 0 && seals > closeWorkers {
					t.Error("a log was synced before the write-back of all")
				}
			default:
				writeBacks++
			}
		}
		return seals, writeBacks, syncs
	}
	grow := func(s *Store, topic string, n int) {
		for i := range n {
			fill(t, mustCreate(t, s, protocol.TopicPartition{Topic: fmt.Sprintf("%s%d", topic, i)}), 1)
		}
	}

	s := open()
	grow(s, "many", closeWorkers+1)
	if seals, writeBacks, syncs := stopped(s); seals != closeWorkers+1 || writeBacks != 1 || syncs != closeWorkers+1 {
		t.Errorf("many logs: %d seals, %d write-backs, %d syncs; want %d, 1 and %d", seals, writeBacks, syncs, closeWorkers+1, closeWorkers+1)
	}
	if seals, writeBacks, syncs := stopped(open()); seals+writeBacks+syncs != 0 {
		t.Errorf("without appends: %d seals, %d write-backs, %d syncs; want none", seals, writeBacks, syncs)
	}
	s = open()
	grow(s, "few", 2)
	if _, writeBacks, syncs := stopped(s); writeBacks != 0 || syncs != 2 {
		t.Errorf("few logs: %d write-backs, %d syncs; want 0 and 2", writeBacks, syncs)
	}
}

// failingWriteBack is a file system whose WriteBack fails, although each later sync succeeds.
type failingWriteBack struct {
	vfs.FS
	err error
}

func (f failingWriteBack) WriteBack(string) error { return f.err }

// A disk error of the write-back prevents a clean stop, so the next start checks the logs.
func TestStopAfterFailedWriteBack(t *testing.T) {
	for injected, want := range map[error]error{syscall.EIO: syscall.EIO, syscall.EPERM: nil, syscall.ENOSYS: nil} {
		mem := vfstest.NewMem()
		s := loaded(t, failingWriteBack{mem, injected}, "/a")
		for i := range int32(closeWorkers + 1) {
			fill(t, mustCreate(t, s, protocol.TopicPartition{Topic: "t", Partition: i}), 1)
		}
		if err := s.Stop(t.Context()); !errors.Is(err, want) {
			t.Errorf("with %q injected, the stop returns %v, want %v", injected, err, want)
		}
		if _, err := mem.Stat("/a/" + cleanShutdownFile); (err == nil) != (want == nil) {
			t.Errorf("with %q injected, the look for the marker of a clean stop returns %v", injected, err)
		}
	}
}
