package clusters

import (
	"slices"
	"testing"
	"time"
)

func TestADuplicateDoesNotHideALostRecord(t *testing.T) {
	a := newMixArrivals(2)
	a.add(0, 0, 3*time.Millisecond)
	a.add(0, 0, time.Second)
	if _, err := a.await(1, 0); err == nil {
		t.Error("the second group lacks the record, but there is no error")
	}
	a.add(1, 0, 2*time.Millisecond)
	if got, err := a.await(1, 0); err != nil || !slices.Equal(got, []float64{2, 3}) {
		t.Errorf("latencies %v, error %v; want [2 3]", got, err)
	}
}
