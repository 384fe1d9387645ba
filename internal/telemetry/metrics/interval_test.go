package metrics

import "testing"

func TestInterval(t *testing.T) {
	var a, b Histogram
	var i Interval
	a.Observe(5)
	b.Observe(7)
	if d := i.Next(&a, &b); d.Count != 2 || d.Quantile(0.5) != 5 || d.Quantile(1) != 7 {
		t.Errorf("first: %d values up to %v", d.Count, d.Quantile(1))
	}
	b.Observe(3)
	if d := i.Next(&a, &b); d.Count != 1 || d.Total != 3 || d.Quantile(1) != 3 {
		t.Errorf("second: %d of %d values up to %v", d.Count, d.Total, d.Quantile(1))
	}
	if d := i.Next(&a, &b); d.Count != 0 {
		t.Errorf("third: %d values", d.Count)
	}
}
