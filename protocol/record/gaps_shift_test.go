package record

import "testing"

func TestShiftCountsNoGap(t *testing.T) {
	gaps := Gaps{{From: 2, To: 10}, {From: 11, To: 15}}
	for from := range int64(20) {
		for n := int64(-10); n <= 10; n++ {
			to := gaps.Shift(from, n)
			if got := gaps.Between(from, to) - gaps.Between(to, from); got != n {
				t.Errorf("a shift from %d by %d ends at %d, and passes %d offsets outside the gaps", from, n, to, got)
			}
		}
	}
}
