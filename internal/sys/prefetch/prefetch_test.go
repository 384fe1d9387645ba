package prefetch

import "testing"

// A prefetch neither faults nor changes anything, whatever it gets.
func TestObject(t *testing.T) {
	Object[[4096]byte](nil)
	Object(&struct{}{})
	large := [100]int{0: 1, 99: 2}
	if allocations := testing.AllocsPerRun(10, func() {
		onStack := large
		Object(&onStack)
		if onStack != large {
			t.Error("the object has changed")
		}
	}); allocations != 0 {
		t.Errorf("%v allocations, want none", allocations)
	}
}
