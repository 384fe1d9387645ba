package commitlog

import (
	"context"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/protocol"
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
