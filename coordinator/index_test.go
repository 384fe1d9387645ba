package coordinator

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestLabelIndex(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	all := []string{"a", "b", "c", "d"}
	var index labelIndex[int]
	var links [6][]labelLink[int]
	var labels [6][]string
	for step := range 2000 {
		entry := r.IntN(len(links))
		labels[entry] = nil
		for range r.IntN(5) {
			labels[entry] = append(labels[entry], all[r.IntN(len(all))])
		}
		links[entry] = index.replace(entry, links[entry], labels[entry])
		wanted := all[r.IntN(len(all)):]
		var want []int
		for entry := range labels {
			if slices.ContainsFunc(labels[entry], func(label string) bool { return slices.Contains(wanted, label) }) {
				want = append(want, entry)
			}
		}
		if got := slices.Sorted(slices.Values(index.find(wanted))); !slices.Equal(got, want) {
			t.Fatalf("step %d: %v have one of the labels %v, want %v", step, got, wanted, want)
		}
	}
	for entry := range links {
		index.replace(entry, links[entry], nil)
	}
	if len(index.first) > 0 {
		t.Errorf("labels without entries are left: %v", index.first)
	}
}
