// Package pools keeps pooled objects from disturbing tests.
package pools

import "runtime"

// Empty drops the objects of every sync.Pool. Call it after a synctest bubble that uses zstd.
// A pooled zstd coder has a channel, which works only in the bubble that made it.
func Empty() {
	// A sync.Pool keeps its objects through one collection, so it takes two.
	runtime.GC()
	runtime.GC()
}

// LiveHeap empties the pools, and returns the bytes of the objects that are still in use.
// A test that fails if the heap grows too little must run in a process of its own: see package isolate.
func LiveHeap() int64 {
	Empty()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}
