package simulator

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// Metrics are the metrics of a broker: the values of all series by name and labels, and the kinds of the
// families.
type Metrics struct {
	Values map[string]float64
	Kinds  map[string]string
}

// Scrape returns the metrics of a broker. The test fails if their text is malformed.
func Scrape(t *testing.T, b *Broker) Metrics {
	t.Helper()
	var out strings.Builder
	if err := b.Parts().Metrics.Write(&out); err != nil {
		t.Fatal(err)
	}
	m := Metrics{map[string]float64{}, map[string]string{}}
	family := ""
	for line := range strings.Lines(out.String()) {
		line = strings.TrimSpace(line)
		if name, isType := strings.CutPrefix(line, "# TYPE "); isType {
			name, kind, _ := strings.Cut(name, " ")
			if m.Kinds[name] != "" {
				t.Errorf("the family %s comes twice", name)
			}
			family, m.Kinds[name] = name, kind
			continue
		}
		if strings.HasPrefix(line, "#") {
			continue
		}
		i := strings.LastIndexByte(line, ' ')
		series := line[:i]
		value, err := strconv.ParseFloat(line[i+1:], 64)
		if _, twice := m.Values[series]; err != nil || twice || !strings.HasPrefix(series, family) {
			t.Errorf("%q comes twice, has no number, or is not below its family", line)
		}
		m.Values[series] = value
	}
	return m
}

// Expect compares lines such as `name{label="value"} 3` with the metrics.
func (m Metrics) Expect(t *testing.T, lines string) {
	t.Helper()
	for line := range strings.Lines(lines) {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		i := strings.LastIndexByte(line, ' ')
		if got, ok := m.Values[line[:i]]; !ok || fmt.Sprint(got) != line[i+1:] {
			t.Errorf("%s is %v (exists: %v), want %s", line[:i], got, ok, line[i+1:])
		}
	}
}

// Sum adds the values of the series that match.
func (m Metrics) Sum(pattern string) (sum float64) {
	re := regexp.MustCompile("^" + pattern + "$")
	for series, value := range m.Values {
		if re.MatchString(series) {
			sum += value
		}
	}
	return sum
}

// ExpectEqualSums checks that the series of two patterns have the same sum, and that it is not 0.
func (m Metrics) ExpectEqualSums(t *testing.T, a, b string) {
	t.Helper()
	if x, y := m.Sum(a), m.Sum(b); x != y || x == 0 {
		t.Errorf("%s is %v, and %s is %v; want the same, and not 0", a, x, b, y)
	}
}
