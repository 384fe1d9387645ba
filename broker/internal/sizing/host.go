// Package sizing derives a broker's budgets of memory, concurrency and speed from the memory and the cores of its host. The broker
// passes the results to its parts when it builds them.
//
// Each file has methods of [Host] that compute budgets, and a table of [Budget] that describes them for the manual and for "gracchus
// doctor". In a table, Follows says how the value depends on the host, Waits that work waits at the limit instead of being refused,
// and HarmlessFor how long doctor tolerates a full budget. steps.go has the rules by which budgets grow: h.buffer(smallest, usual)
// is usual from a heap of 768 MiB on, and shrinks to smallest in a smaller heap. h.workSteps(n) is a factor that grows by 1 for each
// n cores and 768 MiB of heap.
package sizing

import "math"

// defaultHeapBytes stands in for a heap without a known limit.
const defaultHeapBytes = 1 << 30

// Host has the resources that a broker may use.
type Host struct {
	HeapBytes int64 // the limit of the heap
	Cores     int   // the cores that the budgets count, at most MaxCores
}

// Of returns a host with this limit of the heap and this many cores. Without a limit, it assumes 1 GiB.
func Of(heapBytes int64, cores int) Host {
	if heapBytes <= 0 || heapBytes == math.MaxInt64 { // MaxInt64 is how Go's runtime says "no limit"
		heapBytes = defaultHeapBytes
	}
	h := Host{HeapBytes: heapBytes}
	h.Cores = min(max(cores, 1), h.MaxCores())
	return h
}

// MaxCores is how many cores the heap has room for. A container with little memory often sees all cores of its host. Work on each
// of them takes memory, and so do the buffers that each sync.Pool keeps for each of Go's processors.
func (h Host) MaxCores() int { return int(h.buffer(2, math.MaxInt32)) }
