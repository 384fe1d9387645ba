// Package prefetch asks the processor to load memory into its cache before it is needed.
//
// With thousands of partitions, the state of each one has left the cache before its next request. An append then
// waits for one cache line after the other, which takes longer than its system call. The processor can wait
// for many lines at once if it knows them early.
package prefetch

import "unsafe"

// Object begins to load all of *p, and returns at once. It reads nothing, so it needs no lock, and p may be nil.
func Object[T any](p *T) { lines(unsafe.Pointer(p), unsafe.Sizeof(*p)) }
