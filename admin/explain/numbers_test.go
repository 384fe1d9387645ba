package explain

import "testing"

func TestNumberBelowTheRangeGetsNoUpperLimit(t *testing.T) {
	got := WithNumberRange("Invalid value -3000000000 for configuration segment.bytes: Not a number of type INT")
	if want := "-3000000000 is too small for segment.bytes"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
