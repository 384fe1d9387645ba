package lists

import (
	"slices"
	"testing"
)

func TestWithoutKeepsOrderAndArgument(t *testing.T) {
	list := []int{3, 1, 2}
	got := Without(list, []int{1, 7})
	if !slices.Equal(got, []int{3, 2}) || !slices.Equal(list, []int{3, 1, 2}) {
		t.Errorf("got %v, and the argument is now %v", got, list)
	}
}

// JSON then has [] for an empty list, not null.
func TestEmptyResultIsNotNil(t *testing.T) {
	if Without[int](nil, nil) == nil {
		t.Error("the result is nil")
	}
}

func TestDistinctSortsAndKeepsArgument(t *testing.T) {
	list := []int{3, 1, 3}
	got := Distinct(list)
	if !slices.Equal(got, []int{1, 3}) || !slices.Equal(list, []int{3, 1, 3}) {
		t.Errorf("got %v, and the argument is now %v", got, list)
	}
}
