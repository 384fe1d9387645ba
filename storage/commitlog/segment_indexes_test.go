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
