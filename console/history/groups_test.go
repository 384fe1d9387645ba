package history

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// A group writes its samples late, and many at once. It has the same points as a series that gets each sample.
func TestGroupHasEverySample(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	h, want := New(Source{}), newSeries(unknownPoint, highest)
	h.sampleCount = 5
	for range 60 {
		lag := r.Int64N(5) - 1
		h.changeGroups(map[string]int64{"g": lag}, nil)
		for range r.IntN([]int{3, 100, 1000, 10_000}[r.IntN(4)]) {
			want.add(h.sampleCount, float64(lag))
			h.sampleCount++
		}
		if r.IntN(2) == 0 && !slices.Equal(h.groups["g"].fillUpTo(h.sampleCount).values, want.values) {
			t.Fatalf("the series differ after %d samples", h.sampleCount)
		}
	}
}

func TestRestingGroupHasNoSeries(t *testing.T) {
	f := newFake()
	f.lags["rests"] = 7
	f.sample(4 * groupsEvery)
	got, _ := f.Group("rests", Minutes)
	if n := len(got.Values[0]); n != 4*groupsEvery || got.Values[0][n-1] != 7 || f.groups["rests"].past != nil {
		t.Errorf("got %v, want a lag of 7 at each sample, and no series in memory", got.Values)
	}
	f.Lags(5, func(group string, _ []int64) { t.Errorf("the lag of %s counts as changed", group) })
}
