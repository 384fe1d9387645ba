package storage

import (
	"testing"

	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// A move that cannot begin leaves the number of partitions in its target as it was.
func TestFailedMoveIsNotCounted(t *testing.T) {
	for n := int64(1); ; n++ {
		faults := vfstest.NewFaults(vfstest.NewMem())
		s := loaded(t, faults, "/a", "/b")
		name := tp("t", 0)
		// The future log must begin at this offset, too. That needs the disk.
		if err := mustCreate(t, s, name).TruncateFullyAndStartAt(10); err != nil {
			t.Fatal(err)
		}
		faults.Inject(vfstest.FailNth(faults.Calls()+n, vfstest.ErrInjected))
		_, err := s.Mover.Begin(name, "/b")
		count := s.Directories[1].partitionCount.Load()
		faults.Inject(nil)
		s.Stop(t.Context())
		if err == nil && n > 1 {
			return
		}
		if err != nil && count != 0 {
			t.Fatalf("operation %d has failed: the target counts %d partitions, want 0", n, count)
		}
	}
}
