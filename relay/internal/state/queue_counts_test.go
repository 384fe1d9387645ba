package state

import (
	"math/rand/v2"
	"testing"
)

// The counts must agree with a map, also when they fill many groups and become empty again.
func TestQueueCountsAgreeWithAMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	counts, model := queueCounts{groups: map[int64]countGroup{}}, map[int64]int{}
	for _, span := range []int64{50, 5000, 1 << 20, 50} {
		var added []int64
		for range 10_000 {
			location := random.Int64N(span)
			added = append(added, location)
			if model[location]++; counts.add(location) != (model[location] == 1) || counts.len != len(model) {
				t.Fatalf("after entry %d of location %d: %d locations, want %d", model[location], location, counts.len, len(model))
			}
		}
		for _, i := range random.Perm(len(added)) {
			location := added[i]
			if model[location]--; model[location] == 0 {
				delete(model, location)
			}
			if counts.remove(location) != (model[location] == 0) || counts.len != len(model) {
				t.Fatalf("with %d entries left at location %d: %d locations, want %d", model[location], location, counts.len, len(model))
			}
		}
	}
}
