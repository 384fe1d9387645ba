package commitlog

import (
	"bytes"
	"context"
	"path/filepath"
	"slices"
	"testing"

	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// openRecorded opens a log. The returned function returns the file operations since its last call.
// It leaves out writes to other files than segments.
func openRecorded(t *testing.T, o Options) (*Log, func() []vfstest.Op) {
	t.Helper()
	var ops []vfstest.Op
	faults := vfstest.NewFaults(o.FS)
	faults.Inject(func(c vfstest.Call) error {
		if c.Op == vfstest.OpWrite && filepath.Ext(c.Name) != logSuffix {
			return nil
		}
		ops = append(ops, c.Op)
		return nil
	})
	o.FS = faults
	return mustOpen(t, o), func() (since []vfstest.Op) {
		since, ops = ops, nil
		return since
	}
}

// The recovery of a log that never had a record opens and syncs nothing. The first append syncs the directory.
func TestRecoveryOfUnusedLog(t *testing.T) {
	o := testOptions(vfstest.NewMem())
	mustOpen(t, o).Abandon()
	l, recorded := openRecorded(t, o)
	if ops, want := recorded(), []vfstest.Op{vfstest.OpReadDir, vfstest.OpStat}; !slices.Equal(ops, want) {
		t.Errorf("the recovery did %v, want %v", ops, want)
	}
	appendTo(t, l, batchOf(t, 1, 1000), 0)
	ops := recorded()
	if sync := slices.Index(ops, vfstest.OpSyncDir); sync < 0 || sync > slices.Index(ops, vfstest.OpWrite) {
		t.Errorf("the first append did %v, want a sync of the directory before the write", ops)
	}
}

// A power loss can keep index entries and lose everything else.
func TestUnusedLogWithIndexEntries(t *testing.T) {
	for _, checkpoint := range []bool{false, true} {
		o := testOptions(vfstest.NewMem())
		mustOpen(t, o).Abandon()
		indexes := []string{filepath.Join(o.Dir, fileName(0, indexSuffix)), filepath.Join(o.Dir, fileName(0, timeSuffix))}
		for _, name := range indexes {
			must(t, vfs.WriteFile(o.FS, name, bytes.Repeat([]byte{0, 0, 0, 1}, 60), true))
		}
		l := mustOpen(t, o)
		appendTo(t, l, batchOf(t, 3, 1000), 0)
		if checkpoint {
			must(t, l.Flusher.Checkpoint())
			for _, name := range indexes {
				if info, err := o.FS.Stat(name); err != nil || info.Size() != 0 {
					t.Errorf("%s still has its old entries after a checkpoint, error %v", name, err)
				}
			}
		}
		must(t, l.Close(context.Background()))
		checkClosed(t, o.FS, o.Dir, 0, 3)
	}
}

// A log that is too short for an index entry keeps its indexes, too. So its recovery syncs no file.
func TestRecoveryOfShortLog(t *testing.T) {
	o := testOptions(vfstest.NewMem())
	l := mustOpen(t, o)
	appendTo(t, l, batchOf(t, 2, 2000), 0)
	l = reopen(t, l, o)
	for i := range int64(10) {
		appendTo(t, l, batchOf(t, 1, 1996+i), 0)
	}
	l.Abandon()
	o.RecoveryPoint = 2
	l, recorded := openRecorded(t, o)
	if ops := recorded(); slices.Contains(ops, vfstest.OpSync) || slices.Contains(ops, vfstest.OpRemove) {
		t.Errorf("the recovery did %v, want no removal and no sync of a file", ops)
	}
	must(t, l.Close(context.Background()))
	checkClosed(t, o.FS, o.Dir, 0, 12)
}
