package storage

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

func TestDirectoryFailsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		faults := vfstest.NewFaults(vfstest.NewMem())
		type failure struct {
			dir        string
			partitions []protocol.TopicPartition
		}
		failures := make(chan failure, 10)
		fatal := make(chan error, 10)
		s := started(t, kafkaIntervals("/a", "/b"), faults, func(s *Store) {
			s.Monitor.OnDirFailure(func(dir string, partitions []protocol.TopicPartition) { failures <- failure{dir, partitions} })
			s.Monitor.OnAllFailed(func(err error) { fatal <- err })
		})
		defer stop(t, s)
		var logs []*commitlog.Log
		for i := range int32(4) { // 0 and 2 in /a
			log := mustCreate(t, s, tp("t", i))
			fill(t, log, 2)
			logs = append(logs, log)
		}
		faults.Inject(vfstest.FailOp(vfstest.OpSync, "/a/t-2", vfstest.ErrInjected))
		if err := logs[2].Flusher.Sync(logs[2].EndOffset()); !errors.Is(err, kerr.KafkaStorageError) {
			t.Errorf("sync on a failing disk: error %v, want KafkaStorageError", err)
		}
		synctest.Wait()
		got := <-failures
		slices.SortFunc(got.partitions, protocol.TopicPartition.Compare)
		if got.dir != "/a" || !slices.Equal(got.partitions, []protocol.TopicPartition{tp("t", 0), tp("t", 2)}) {
			t.Errorf("reported %+v, want /a with t-0 and t-2", got)
		}
		for i, log := range logs {
			_, there := s.Log(tp("t", int32(i)))
			err := appendOne(log)
			if inA := i%2 == 0; inA == there || inA != (err != nil) || inA && !errors.Is(err, kerr.KafkaStorageError) {
				t.Errorf("t-%d exists %v, append: error %v; want only the logs in /b to work", i, there, err)
			}
		}
		if _, err := s.Create(tp("t", 0), protocol.TopicID{1}, smallTopic(), false); !errors.Is(err, kerr.KafkaStorageError) {
			t.Errorf("creation of a partition that may be in the failed directory: error %v, want KafkaStorageError", err)
		}
		if err := s.Delete(tp("t", 0)); !errors.Is(err, kerr.KafkaStorageError) {
			t.Errorf("deletion of a partition that may be in the failed directory: error %v, want KafkaStorageError", err)
		}
		if log, err := s.Create(tp("new", 0), protocol.TopicID{1}, smallTopic(), true); err != nil || log.Dir() != "/b/new-0" {
			t.Errorf("creation of a new partition: error %v, want it in /b", err)
		}
		if l, err := faults.Lock("/a/" + lockFile); err != nil {
			t.Errorf("the failed directory is still locked: %v", err)
		} else {
			l.Close()
		}
		if err := appendOne(logs[0]); !errors.Is(err, commitlog.ErrClosed) {
			t.Errorf("append to a log of the failed directory: error %v, want ErrClosed", err)
		}
		if len(fatal) != 0 {
			t.Errorf("the failure of one directory was fatal: %v", <-fatal)
		}

		faults.Inject(vfstest.FailOp(vfstest.OpWrite, "/b/t-1", vfstest.ErrInjected))
		if err := appendOne(logs[1]); !errors.Is(err, kerr.KafkaStorageError) {
			t.Errorf("append to a failing disk: error %v, want KafkaStorageError", err)
		}
		synctest.Wait()
		if err := <-fatal; !errors.Is(err, kerr.KafkaStorageError) || !errors.Is(err, vfstest.ErrInjected) {
			t.Errorf("failure of the last directory: error %v, want KafkaStorageError with the injected error", err)
		}
		if _, err := s.Create(tp("new", 1), protocol.TopicID{1}, smallTopic(), true); !errors.Is(err, kerr.KafkaStorageError) {
			t.Errorf("creation without a directory: error %v, want KafkaStorageError", err)
		}
	})
}

// A failure during Load is reported after Start.
func TestDirectoryFailsAtLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfstest.NewMem()
		s := loaded(t, mem, "/a", "/b")
		for i := range int32(4) {
			fill(t, mustCreate(t, s, tp("t", i)), 2)
		}
		stop(t, s)
		faults := vfstest.NewFaults(mem)
		told := make(chan string, 10)
		s, err := Open(kafkaIntervals("/a", "/b"), faults, commitlog.NewFileCache(50), nil)
		if err != nil {
			t.Fatal(err)
		}
		s.Monitor.OnDirFailure(func(dir string, partitions []protocol.TopicPartition) { told <- dir })
		faults.Inject(vfstest.FailOp(vfstest.OpOpen, "/b/t-3", vfstest.ErrInjected))
		faults.Inject(func(c vfstest.Call) error {
			if len(c.Name) >= 6 && c.Name[:6] == "/b/t-3" {
				return vfstest.ErrInjected
			}
			return nil
		})
		if err := load(s); err != nil {
			t.Fatal(err)
		}
		if _, ok := s.Log(tp("t", 1)); ok {
			t.Error("a partition of the failed directory exists")
		}
		if err := s.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if dir := <-told; dir != "/b" {
			t.Errorf("the failure of %s was reported, want /b", dir)
		}
		stop(t, s)
		if exists(t, mem, "/b/"+cleanShutdownFile) || !exists(t, mem, "/a/"+cleanShutdownFile) {
			t.Error("marker: want one in /a alone")
		}
	})
}
