package storage

import (
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

var upper, lower = tp("Orders", 0), tp("orders", 0)

func TestNamesThatDifferInCaseAreTwoLogs(t *testing.T) {
	s := loaded(t, vfstest.NewMem(), "/a")
	defer stop(t, s)
	if s.Directories.IgnoreCase() {
		t.Error("the file system respects case, but IgnoreCase is true")
	}
	if mustCreate(t, s, upper) == mustCreate(t, s, lower) {
		t.Error("both partitions have the same log")
	}
}

// An empty log has no topic id on the disk yet, and a controller may send no id.
func TestSecondNameIsRefusedIfCaseIsIgnored(t *testing.T) {
	for _, batches := range []int{0, 500} {
		for _, id := range []protocol.TopicID{{}, {7}} {
			mem := vfstest.NewMemIgnoringCase()
			s := loaded(t, mem, "/a")
			fill(t, mustCreate(t, s, upper), batches)
			_, err := s.Create(lower, id, smallTopic(), true)
			if !errors.Is(err, kerr.InvalidTopicException) || !strings.Contains(err.Error(), "ignores case, so orders-0 would be the directory of Orders-0") {
				t.Errorf("%d batches, id %v: error %v, want one that names the cause", batches, id, err)
			}
			if err := s.Delete(lower); err != nil {
				t.Fatal(err)
			}
			stop(t, s)

			s = loaded(t, mem, "/a")
			if log, ok := s.Log(upper); !ok || log.EndOffset() != int64(2*batches) {
				t.Errorf("%d batches, id %v: the deletion of orders has taken the records of Orders", batches, id)
			}
			if err := s.Delete(upper); err != nil {
				t.Fatal(err)
			}
			mustCreate(t, s, lower) // the name is free now
			stop(t, s)
		}
	}
}

func TestOnlyOneOfTwoCreationsGetsTheDirectory(t *testing.T) {
	s := loaded(t, vfstest.NewMemIgnoringCase(), "/a")
	defer stop(t, s)
	const partitions = 100
	var wg sync.WaitGroup
	for p := range int32(partitions) {
		for _, topic := range []string{"Orders", "orders"} {
			wg.Go(func() {
				_, err := s.Create(tp(topic, p), protocol.TopicID{topic[0]}, smallTopic(), true)
				if err != nil && !errors.Is(err, kerr.InvalidTopicException) {
					t.Error(err)
				}
			})
		}
	}
	wg.Wait()
	if n := len(s.PartitionsOf("Orders")) + len(s.PartitionsOf("orders")); n != partitions {
		t.Errorf("%d logs are open in %d directories", n, partitions)
	}
}

// Somebody has copied the directory of another topic into the log directory while the broker runs.
func TestDirectoryWithAnotherIDIsNeitherUsedNorDeleted(t *testing.T) {
	mem := vfstest.NewMem()
	s := loaded(t, mem, "/a")
	defer stop(t, s)
	other := protocol.TopicID{8}
	if err := errors.Join(mem.MkdirAll("/a/orders-0", 0o755), commitlog.ReplaceTopicID(mem, "/a/orders-0", other)); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Create(lower, protocol.TopicID{7}, smallTopic(), true); !errors.Is(err, kerr.InconsistentTopicID) {
		t.Errorf("error %v, want InconsistentTopicID", err)
	}
	if err := s.Delete(lower); err != nil {
		t.Fatal(err)
	}
	if id, _, err := commitlog.Identity(mem, "/a/orders-0"); err != nil || id != other {
		t.Errorf("the directory has id %v, error %v; want %v", id, err, other)
	}
	if files, err := mem.ReadDir("/a/orders-0"); err != nil || len(files) != 1 {
		t.Errorf("the directory has the files %v, error %v; want only the one that it had", files, err)
	}
}

func TestMoveDoesNotTakeTheDirectoryOfAnotherTopic(t *testing.T) {
	s := loaded(t, vfstest.NewMemIgnoringCase(), "/a", "/b")
	defer stop(t, s)
	fill(t, mustCreate(t, s, lower), 1) // in /a
	move, err := s.Mover.Begin(lower, "/b")
	if err != nil {
		t.Fatal(err)
	}
	for done := false; !done; {
		if _, done, err = move.Next(1 << 20); err != nil {
			t.Fatal(err)
		}
	}
	s.Placement.PreferDir(upper, "/b")
	fill(t, mustCreate(t, s, upper), 1)

	if _, err := move.Switch(); !errors.Is(err, kerr.InvalidTopicException) {
		t.Errorf("the end of the move: error %v, want InvalidTopicException", err)
	}
	if err := move.Cancel(); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Mover.Begin(lower, "/b"); !errors.Is(err, kerr.InvalidTopicException) {
		t.Errorf("another move: error %v, want InvalidTopicException", err)
	}
	if s.Directories.anyOffline() {
		t.Error("a log directory has gone offline")
	}
}
