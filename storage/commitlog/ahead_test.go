package commitlog

import (
	"io/fs"
	"testing"

	"github.com/gracchus-mq/gracchus/storage/vfs"
	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// aheadFS notes which blocks its files allocate ahead.
type aheadFS struct {
	vfs.FS
	ends  map[string]int64 // of the allocated blocks, by file
	calls int
}

func (a *aheadFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := a.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return aheadFile{f, a}, nil
}

type aheadFile struct {
	vfs.File
	fs *aheadFS
}

func (f aheadFile) AllocateAhead(off, n int64) {
	f.fs.ends[f.Name()] = off + n
	f.fs.calls++
}

func (f aheadFile) FreeAhead() { delete(f.fs.ends, f.Name()) }

func openWithAheadFS(t *testing.T, segmentBytes int32) (*Log, *aheadFS) {
	t.Helper()
	fsys := &aheadFS{FS: vfstest.NewMem(), ends: map[string]int64{}}
	o := testOptions(fsys)
	o.Config.SegmentBytes = segmentBytes
	return mustOpen(t, o), fsys
}

func TestLargeAppendsAllocateAhead(t *testing.T) {
	const segmentBytes = 56 << 20
	l, fsys := openWithAheadFS(t, segmentBytes)
	first, batch := l.segments.active(), batchOfSize(t, 512<<10)
	for l.segments.active() == first {
		size, end := first.size.Load(), fsys.ends[first.file.path()]
		switch {
		case size < 8<<20 && end > 0:
			t.Fatalf("a segment of only %d bytes has blocks up to %d", size, end)
		case size > 9<<20 && end < size:
			t.Fatalf("a segment of %d bytes has blocks only up to %d", size, end)
		case end > min(size+size/4, size+8<<20, segmentBytes):
			t.Fatalf("a segment of %d bytes has too many blocks, up to %d", size, end)
		}
		appendTo(t, l, batch, 0)
	}
	if fsys.calls > 10 {
		t.Errorf("the segment allocated %d times, want at most 10", fsys.calls)
	}
	if len(fsys.ends) > 0 {
		t.Errorf("the sealed segment keeps its blocks: %v", fsys.ends)
	}
}

func TestSmallAppendsAllocateNothingAhead(t *testing.T) {
	l, fsys := openWithAheadFS(t, 1<<30)
	batch := batchOfSize(t, 32<<10)
	for l.Size() < 10<<20 {
		appendTo(t, l, batch, 0)
	}
	if fsys.calls > 0 {
		t.Errorf("the segment allocated %d times, want 0", fsys.calls)
	}
}
