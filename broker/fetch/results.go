package fetch

import "sync"

// FewResults is the number of results that fit a pooled buffer.
const FewResults = 8

// resultBuffers has empty buffers. New ones would be most of the garbage of a small fetch.
var resultBuffers = sync.Pool{New: func() any { return new([FewResults]Result) }}

// newResults returns an empty slice with room for n results.
func newResults(n int) []Result {
	if n > FewResults {
		return make([]Result, 0, n)
	}
	return resultBuffers.Get().(*[FewResults]Result)[:0]
}

// recycle empties results. It returns nil if their buffer has gone back to the pool.
func recycle(results []Result) []Result {
	clear(results)
	if cap(results) != FewResults {
		return results[:0]
	}
	resultBuffers.Put((*[FewResults]Result)(results[:FewResults]))
	return nil
}

// Recycle lets other fetches use the memory of Results, into which nothing may point any more. It releases
// no range. The call is optional.
func (r *Response) Recycle() { r.Results = recycle(r.Results) }
