package commitlog

import (
	"context"
	"path/filepath"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// A log that never had a record leaves no small files when it is closed, whatever its leader
// epoch is. A log that had records leaves them, even if it is empty again.
func TestCloseWithoutRecords(t *testing.T) {
	small := func(fsys vfs.FS, dir string) []string {
		return slices.DeleteFunc(dirNames(t, fsys, dir), func(name string) bool { return name != epochsFile && name != metadataFile })
	}
	fsys := vfstest.NewMem()
	o := testOptions(fsys)
	l := mustOpen(t, o)
	for epoch := range int32(3) {
		must(t, l.Metadata.SetTopicID(protocol.TopicID{1}))
		must(t, l.Metadata.AssignLeaderEpoch(epoch))
		unsynced, err := l.Finish()
		must(t, err)
		if unsynced {
			t.Error("a new log has something to sync")
		}
		l = reopen(t, l, o)
		if names := small(fsys, o.Dir); len(names) > 0 {
			t.Errorf("after close %d of an empty log these small files exist: %v, want none", epoch+1, names)
		}
	}
	must(t, l.Metadata.SetTopicID(protocol.TopicID{1}))
	must(t, l.Metadata.AssignLeaderEpoch(3))
	appendTo(t, l, batchOf(t, 1, 1700000000000), 3)
	must(t, l.TruncateTo(0))
	must(t, l.Close(context.Background()))
	if names := small(fsys, o.Dir); len(names) != 2 {
		t.Errorf("a log that became empty has the small files %v, want two", names)
	}
}

// An unused log is closed without a sync, so a power loss can restore the full size of its indexes. After a
// failed append, Close must seal them again.
func TestCloseAfterFailedFirstAppend(t *testing.T) {
	faults := vfstest.NewFaults(vfstest.NewMem())
	o := testOptions(faults)
	o.Clean = true
	must(t, mustOpen(t, o).Close(context.Background()))
	must(t, vfs.WriteFile(faults, filepath.Join(o.Dir, fileName(0, indexSuffix)), make([]byte, 2*offsetEntrySize), true))
	l := mustOpen(t, o)
	faults.Inject(func(c vfstest.Call) error {
		if c.Op == vfstest.OpWrite {
			return vfs.ErrNoSpace
		}
		return nil
	})
	if _, err := l.AppendAsLeader(batchOf(t, 1, 1000), 0, record.Client); !vfs.IsNoSpace(err) {
		t.Fatalf("the append returned %v, want a full disk", err)
	}
	faults.Inject(func(vfstest.Call) error { return nil })
	must(t, l.Close(context.Background()))
	checkClosed(t, faults, o.Dir, 0, 0)
}
