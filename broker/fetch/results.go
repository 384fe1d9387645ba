package fetch

import "sync"

// A fetch collects a Result for each partition in its response. This file reuses the slices for them. There is a pool for small
// slices, and one for those with room for at least manyResults (64). Slices of the sizes between are simply allocated.

// FewResults is the number of results that fit into a small slice.
const FewResults = 8

// resultBuffers has the arrays of empty small slices. Without the pool, they would be most of the garbage of a small fetch.
var resultBuffers = sync.Pool{New: func() any { return new([FewResults]Result) }}

// largeResultBuffers has pointers to empty large slices. A fetch also returns its slice here while it waits for records, because
// the slice takes about as much memory as all else that a waiting fetch keeps.
var largeResultBuffers sync.Pool

func newResults(n int) []Result {
	if n <= FewResults {
		return resultBuffers.Get().(*[FewResults]Result)[:0]
	}
	if n >= manyResults {
		pooled, _ := largeResultBuffers.Get().(*[]Result)
		if pooled != nil && cap(*pooled) >= n {
			return *pooled
		}
	}
	return make([]Result, 0, n)
}

// recycle lets other fetches use the memory of results.
func recycle(results []Result) {
	clear(results) // so that the pool keeps no records alive
	switch {
	case cap(results) == FewResults:
		resultBuffers.Put((*[FewResults]Result)(results[:FewResults]))
	case cap(results) >= manyResults:
		largeResultBuffers.Put(new(results[:0]))
	}
}

func hasRecords(results []Result) bool {
	for i := range results {
		if results[i].HasRecords() {
			return true
		}
	}
	return false
}

// HasRecords reports whether a result has records, either as a range of a log's file or loaded into memory.
func (r *Result) HasRecords() bool { return r.Range.Len > 0 || len(r.Loaded) > 0 }

// Recycle lets other fetches use the memory of Results. The caller must not keep pointers into Results. The caller must
// release the results' ranges of log files itself. The call is optional.
func (r *Response) Recycle() {
	recycle(r.Results)
	r.Results = nil
}
