package commitlog

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// A role change of an idle partition writes no file. The next append does.
func TestEmptyEpochIsWrittenLate(t *testing.T) {
	fsys := vfstest.NewMem()
	o := testOptions(fsys)
	l := mustOpen(t, o)
	expect := func(latest int32, file string) {
		t.Helper()
		data, err := vfs.ReadFile(fsys, filepath.Join(o.Dir, epochsFile), maxCheckpointBytes)
		must(t, err)
		if got, _ := l.Metadata.LatestEpoch(); got != latest || string(data) != file {
			t.Errorf("the latest epoch is %d and the file has %q, want %d and %q", got, data, latest, file)
		}
	}
	appendTo(t, l, batchOf(t, 1, 1700000000000), 3)
	must(t, l.Metadata.AssignLeaderEpoch(4))
	expect(4, "0\n1\n3 0\n")
	appendTo(t, l, batchOf(t, 1, 1700000000000), 4)
	expect(4, "0\n2\n3 0\n4 1\n")

	must(t, l.Metadata.AssignLeaderEpoch(5))
	_, err := l.Retention.DeleteExpired(time.UnixMilli(1700000000000)) // this also writes the file
	must(t, err)
	must(t, l.TruncateTo(2))
	expect(4, "0\n3\n3 0\n4 1\n5 2\n")
	appendTo(t, l, batchOf(t, 1, 1700000000000), 4)
	expect(4, "0\n2\n3 0\n4 1\n")
}
