package results

import (
	"math"
	"testing"
)

func TestMedian(t *testing.T) {
	for _, test := range []struct {
		values []float64
		want   float64
	}{
		{[]float64{3}, 3},
		{[]float64{9, 1, 5}, 5},
		{[]float64{4, 1, 2, 100}, 3},
	} {
		if got := Median(test.values); got != test.want {
			t.Errorf("median of %v is %v, not %v", test.values, got, test.want)
		}
	}
	if !math.IsNaN(Median(nil)) {
		t.Error("no values have a median")
	}
	values := []float64{2, 1, 3}
	if Median(values); values[0] != 2 {
		t.Errorf("median has changed the order of its input: %v", values)
	}
}

func TestPercentile(t *testing.T) {
	hundred := make([]float64, 100)
	for i := range hundred {
		hundred[i] = float64(i + 1)
	}
	for _, test := range []struct {
		sorted []float64
		p      float64
		want   float64
	}{
		{hundred, 0.5, 50},
		{hundred, 0.99, 99},
		{hundred, 0.999, 100},
		{hundred, 0, 1},
		{hundred, 1, 100},
		{[]float64{7}, 0.99, 7},
	} {
		if got := Percentile(test.sorted, test.p); got != test.want {
			t.Errorf("percentile %v of %d values is %v, not %v", test.p, len(test.sorted), got, test.want)
		}
	}
	if !math.IsNaN(Percentile(nil, 0.5)) {
		t.Error("no values have a percentile")
	}
}
