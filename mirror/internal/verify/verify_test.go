package verify

import (
	"errors"
	"math/rand/v2"
	"testing"
)

// newWorld writes, cleans and copies at random. cleans says whether the cleaners run after the copy has begun.
func newWorld(seed uint64, transactions, cleans bool) *world {
	w := &world{rng: rand.New(rand.NewPCG(seed, 1)), transactions: transactions, open: map[int64]bool{}}
	for range 20 {
		w.write()
	}
	for range w.rng.IntN(4) {
		w.clean(0)
	}
	for range 40 {
		switch step := w.rng.IntN(20); {
		case step < 8:
			w.write()
		case step < 12:
			w.fetch()
		case !cleans:
		case step < 18:
			w.clean(w.leader)
		case step < 19:
			w.own = w.own.clean(w.rng)
		default:
			w.leader = 1 - w.leader
		}
	}
	return w
}

// A wrong copy never passes. A right one passes, unless the source has removed the beginning of a transaction since it was copied.
func TestCheckAgainstModel(t *testing.T) {
	var right, wrongKeys, wrongMarkers int
	seeds := []uint64{19618} // a tombstone that only the source has commits after the last stable offset
	for seed := range uint64(400) {
		seeds = append(seeds, seed)
	}
	for _, seed := range seeds {
		transactions, cleans := seed%2 == 0, seed%10 > 1
		w := newWorld(seed, transactions, cleans)
		meanwhile := func() {
			if w.rng.IntN(4) == 0 {
				w.write()
				_, _ = w.catchUp() // so no further gap comes
			}
			if cleans && w.rng.IntN(4) == 0 {
				w.clean(w.leader)
			}
		}
		maxKeys := []int{1000, 1000, 5}[seed%3]
		_, _ = w.catchUp()
		keysBefore, _ := w.faults()
		err := w.check(maxKeys, meanwhile)
		if err == nil { // as after a change of the source's leader
			err = w.check(maxKeys, meanwhile)
		}
		keys, markers := w.faults()
		switch stale := errors.Is(err, ErrStale); {
		case err != nil && !stale:
			t.Fatalf("seed %d: %v", seed, err)
		case !stale && (keys || markers):
			t.Fatalf("seed %d: a wrong copy has passed; keys %t, markers %t", seed, keys, markers)
		case stale && !keysBefore && !markers && (!transactions || !cleans):
			t.Fatalf("seed %d: a right copy has failed: %v", seed, err)
		case !stale:
			right++
		case markers:
			wrongMarkers++
		case keys:
			wrongKeys++
		}
	}
	t.Logf("%d copies were right, %d lacked markers, and %d only tombstones", right, wrongMarkers, wrongKeys)
	if right == 0 || wrongKeys == 0 || wrongMarkers == 0 {
		t.Error("the model does not reach all cases")
	}
}
