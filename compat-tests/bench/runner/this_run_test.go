package runner

import (
	"testing"
	"testing/synctest"
)

func TestOnlyALastingLoadCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for text, want := range map[string]float64{"3.50 2.00 1.00 1/120 77\n": 0, "3.50 2.00 1.00 2/120 77\n": 3.5, "": 0} {
			if got := otherLoad(func() string { return text }); got != want {
				t.Errorf("%q gives the load %v, want %v", text, got, want)
			}
		}
	})
}
