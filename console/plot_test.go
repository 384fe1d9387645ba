package console

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/console/history"
)

func TestPlot(t *testing.T) {
	nan := math.NaN()
	s := history.Samples{Values: [][]float64{{nan, 0, 150, nan, 300}}}
	for i := range s.Values[0] {
		s.Times = append(s.Times, time.UnixMilli(int64(i)*10_000))
	}
	p := newPlot("lag", "Lag", "", amountUnit, history.Minutes, s, []string{"Lag"}, 0)
	l := p.Lines[0]
	if l.Path != "M250.0 100.0L500.0 70.0M995.0 40.0h10.0" || l.Now != "300" || p.Axis[0] != "500" || len(p.Rows) != 5 || p.Rows[1].Values[0] != "–" || p.Rows[0].Time != "00:00:40" {
		t.Errorf("got %+v with axis %v and rows %v", l, p.Axis, p.Rows)
	}
	if p := newPlot("lag", "Lag", "", amountUnit, history.Minutes, history.Samples{Values: [][]float64{nil}}, []string{"Lag"}, 0); !p.Empty {
		t.Error("a plot without values is not empty")
	}
}

func TestUnits(t *testing.T) {
	for _, test := range []struct {
		u       unit
		highest float64
		top     float64
		text    string
	}{
		{perSecond, 0, 2, "2\u00a0B/s"},
		{perSecond, 1500, 2048, "2.0\u00a0KiB/s"},
		{perSecond, 600 * 1024, 1 << 20, "1.0\u00a0MiB/s"},
		{amountUnit, 42, 50, "50"},
		{amountUnit, 123_456, 200_000, "200\u00a0k"},
		{secondsUnit, 0.0034, 0.005, "5\u00a0ms"},
	} {
		if top := test.u.top(test.highest); math.Abs(top-test.top) > test.top/1e9 || test.u.format(top) != test.text {
			t.Errorf("above %v is %v (%s), want %v (%s)", test.highest, top, test.u.format(top), test.top, test.text)
		}
	}
}

func TestFormatSeconds(t *testing.T) {
	for seconds, want := range map[float64]string{
		0.9994: "999 ms", 0.9996: "1 s", 1.5: "1.5 s", 999.4: "999 s", 999.6: "1,000 s", 5000: "5,000 s",
	} {
		if got := strings.ReplaceAll(formatSeconds(seconds), "\u00a0", " "); got != want {
			t.Errorf("%v is %s, want %s", seconds, got, want)
		}
	}
}

func TestAxisOfSmallValues(t *testing.T) {
	for _, test := range []struct {
		u       unit
		highest float64
		want    string
	}{
		{perSecond, 0, "2 B/s, 1 B/s, 0"},
		{perSecond, 0.1, "2 B/s, 1 B/s, 0"},
		{perSecond, 4, "6 B/s, 3 B/s, 0"},
		{perSecond, 4500, "5.0 KiB/s, 2.5 KiB/s, 0"},
		{wholeAmountUnit, 0, "2, 1, 0"},
		{wholeAmountUnit, 5, "6, 3, 0"},
		{amountUnit, 0.1, "0.1, 0.05, 0"},
		{secondsUnit, 0.3e-6, "2 µs, 1 µs, 0"},
		{secondsUnit, 4e-6, "6 µs, 3 µs, 0"},
	} {
		s := history.Samples{Times: []time.Time{{}}, Values: [][]float64{{test.highest}}}
		p := newPlot("id", "Title", "", test.u, history.Minutes, s, []string{"Name"}, 0)
		if len(p.Times) != 1 {
			t.Errorf("one sample has the times %v", p.Times)
		}
		if got := strings.ReplaceAll(strings.Join(p.Axis, ", "), "\u00a0", " "); got != test.want {
			t.Errorf("the axis for %v is %s, want %s", test.highest, got, test.want)
		}
	}
}
