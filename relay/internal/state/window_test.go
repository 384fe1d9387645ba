package state

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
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

// TestStoredWindow replays operations as a broker has to write them: the range 5 to 7, the new id 7, the end of the
// id 5, and then a part of the checkpoint with the id 6. The ids are "a" and "b".
func TestStoredWindow(t *testing.T) {
	const (
		head  = "0c0a0e"
		steps = "0d0ec801ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72" + "0e0c"
		part  = "0d0c643e23e8160039594a33894f6564e1b1348bbd7a0088d42c4a"
	)
	load := func(stored string) (*Window, error) {
		ops, err := hex.DecodeString(stored)
		s := New(0)
		return &s.Window, errors.Join(err, s.Replay(ops), s.Window.Index())
	}
	w, err := load(head + steps + part)
	if err != nil || w.Len() != 2 || !w.Has(DedupIDOf([]byte("a")), 99, 101) || !w.Has(DedupIDOf([]byte("b")), 49, 51) {
		t.Errorf("the window has %d ids; error %v", w.Len(), err)
	}
	for _, stored := range []string{head, head + steps, head + head, steps, head + "0e10", head + part[:20]} {
		if _, err := load(stored); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: the error is %v", stored, err)
		}
	}
}
