package state

import (
	"encoding/binary"
	"math/rand/v2"
	"runtime"
	"strconv"
	"testing"
)

func dedupID(n int) DedupID { return DedupIDOf(binary.AppendVarint(nil, int64(n))) }

func TestWindowAgreesWithAMap(t *testing.T) {
	for _, start := range []int64{0, 1<<31 - windowChunk, 1<<32 - windowChunk} {
		random := rand.New(rand.NewPCG(1, uint64(start)))
		w := Window{ops: &encoder{}, first: start, next: start}
		has := map[DedupID]bool{}
		var order []windowEntry
		for now := range int64(30_000) {
			id := dedupID(random.IntN(8000))
			if got := w.Has(id, -100, now+1); got != has[id] || w.Len() != len(order) {
				t.Fatalf("at %d: Has is %v and Len is %d, want %v and %d", now, got, w.Len(), has[id], len(order))
			}
			if !has[id] {
				e := windowEntry{id, now - random.Int64N(50)} // the clock also goes back
				w.Add(id, e.timeMS)
				has[id], order = true, append(order, e)
			}
			if random.IntN(1000) == 0 {
				before, limit := now-random.Int64N(3000), random.IntN(4000)
				w.Forget(before, limit)
				for ; limit > 0 && len(order) > 0 && order[0].timeMS < before; limit-- {
					delete(has, order[0].id)
					order = order[1:]
				}
			}
		}
	}
}

func BenchmarkWindowFill(b *testing.B) {
	heap := func() float64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc)
	}
	for _, ids := range []int{1_000_000, 10_000_000} {
		b.Run(strconv.Itoa(ids), func(b *testing.B) {
			before := heap()
			var w *Window
			for b.Loop() {
				w = &Window{ops: &encoder{}}
				for i := range ids {
					w.Add(dedupID(i), 0)
					w.ops.take()
				}
			}
			b.ReportMetric((heap()-before)/float64(ids), "B/id")
			runtime.KeepAlive(w)
		})
	}
}
