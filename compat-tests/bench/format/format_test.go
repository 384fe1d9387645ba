package format

import (
	"math"
	"testing"
)

func TestTable(t *testing.T) {
	got := Table("lr", []string{"What", "µs"}, [][]string{{"a", "1.50"}, {"longer than that", "10,000"}})
	want := `| What             |     µs |
| ---------------- | -----: |
| a                |   1.50 |
| longer than that | 10,000 |
`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestNumbers(t *testing.T) {
	for v, want := range map[float64]string{
		0: "0.000", 0.1234: "0.123", 1.236: "1.24", 12.34: "12.3", 123.4: "123", 4321: "4321", 12345.6: "12,346", 1000001: "1,000,001",
		math.NaN(): "–", math.Inf(1): "–",
	} {
		if got := Number(v); got != want {
			t.Errorf("%v is shown as %s, not %s", v, got, want)
		}
	}
}
