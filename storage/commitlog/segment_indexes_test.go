package commitlog

import (
	"testing"

	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// A broker may have 100,000 empty logs. Their indexes take no memory and no descriptors.
func TestEmptyLogHasNoIndexesInMemory(t *testing.T) {
	o := testOptions(vfstest.NewMem())
	o.Files = NewFileCache(10)
	l := mustOpen(t, o)
	must(t, l.Flusher.Sync(l.EndOffset()))
	if has, open := l.segments.active().lazyIndexes.Load() != nil, o.Files.Budgets()[0].Used; has || open != 1 {
		t.Errorf("the empty log has indexes: %v, and %d open files; want none, and 1", has, open)
	}
	appendTo(t, l, batchOf(t, 3, 1000), 0)
	if open := o.Files.Budgets()[0].Used; open != 1 {
		t.Errorf("%d files are open after the first append, want 1: it need not count the entries of the indexes", open)
	}
}

func TestOldSegmentsHaveNoIndexesInMemoryAfterAStart(t *testing.T) {
	o := testOptions(vfstest.NewMem())
	o.Config.SegmentBytes = 300
	l := mustOpen(t, o)
	for l.SegmentCount() < 5 {
		appendTo(t, l, batchOf(t, 3, 1000), 0)
	}
	l = reopen(t, l, o)
	for _, s := range l.segments.list()[:4] {
		if s.lazyIndexes.Load() != nil {
			t.Errorf("segment %d has indexes, although nobody has read it", s.base)
		}
	}
	if got := readAll(t, l, 0, l.EndOffset()); int64(len(got)) != l.EndOffset() {
		t.Errorf("read %d records, want %d", len(got), l.EndOffset())
	}
}
