package txn

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/gracchus-mq/gracchus/internal/testkit/isolate"
	"github.com/gracchus-mq/gracchus/internal/testkit/pools"
)

// The memory that an id counts is about what it takes on the heap.
func TestMemorySize(t *testing.T) {
	if isolate.Rerun(t) {
		return
	}
	const ids, partitions = 2000, 20
	before := pools.LiveHeap()
	table := map[string]*transaction{}
	var entries []*txnEntry
	said := 0
	for i := range ids {
		v := logValue{producerID: 1, state: Ongoing}
		for n := range partitions {
			v.partitions = append(v.partitions, partitionsNamed(fmt.Sprintf("a-topic-of-%d-%d", i, n))...)
		}
		id := fmt.Sprint("transactional-id-", i)
		table[id] = loadedTransaction(id, &Limits{}, v)
		entries = append(entries, &txnEntry{Key: id})
		said += table[id].memory()
	}
	took := int(pools.LiveHeap() - before)
	if said < took*7/10 || said > took*2 {
		t.Errorf("the ids take %d bytes, but %d are counted", took, said)
	}
	runtime.KeepAlive(table)
	runtime.KeepAlive(entries)
}
