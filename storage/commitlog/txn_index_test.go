package commitlog

import (
	"testing"

	"github.com/gracchus-mq/gracchus/storage/vfs/vfstest"
)

// A full disk takes only some of the waiting entries. The next write must not add those again.
func TestTxnIndexAfterPartialWrite(t *testing.T) {
	mem := vfstest.NewMem()
	l := mustOpen(t, compactedOptions(mem))
	var index txnIndex
	index.init(&l.Compactor.dir, 1000, false)
	defer index.file.discard()
	must(t, index.add(AbortedTxn{}))
	must(t, index.truncateEntries(0)) // leaves an empty file

	const entries = 200 // more than fit into a block
	mem.SetCapacity(mem.Used())
	for i := range int64(entries) {
		must(t, index.add(AbortedTxn{LastOffset: i}))
	}
	mem.SetCapacity(mem.Used() + 4096)
	if err := index.flush(); err == nil {
		t.Fatal("one block took all entries")
	}
	mem.SetCapacity(1 << 30)
	must(t, index.flush())

	found := 0
	must(t, index.each(func(i int, txn AbortedTxn) bool {
		if txn.LastOffset != int64(i) {
			t.Fatalf("entry %d has the offset %d", i, txn.LastOffset)
		}
		found++
		return true
	}))
	if found != entries {
		t.Errorf("the index has %d entries, want %d", found, entries)
	}
}
