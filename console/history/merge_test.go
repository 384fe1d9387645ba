package history

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report"
)

// reported returns the series of a broker whose clock shows now. The first sample is from the second first.
func reported(now, first int64, values ...float64) *report.Series {
	s := Samples{Values: [][]float64{values}}
	for i := range values {
		s.Times = append(s.Times, time.Unix(first, 0).Add(time.Duration(i)*Interval))
	}
	return s.Series(time.Unix(now, 0))
}

func TestMerge(t *testing.T) {
	nan := math.NaN()
	long := reported(141, 100, 1, 2, nan, 4, nan)
	for name, test := range map[string]struct {
		other *report.Series
		how   Combine
		want  string
	}{
		"earlier moments":       {reported(141, 97, 10, 20, 30, 40, nan), Add, "[11 22 30 44 NaN]"},
		"the last is not taken": {reported(141, 103, 10, 20, 30, 40), Add, "[11 22 30 44 40]"},
		"started later":         {reported(142, 132, 10, 20), Add, "[1 2 NaN 14 20]"},
		"a wrong clock":         {reported(3742, 3703, 10, 20, 30, 40), Add, "[11 22 30 44 40]"},
		"stopped sampling":      {reported(141, 100, 10), Add, "[11 12 NaN 4 NaN]"},
		"the highest":           {reported(141, 100, 3, 1, 1, 1, 1), math.Max, "[3 2 1 4 1]"},
		"no samples":            {reported(141, 0), Add, "[1 2 NaN 4 NaN]"},
		"values are missing":    {&report.Series{NowMS: 141_000, TimesMS: []int64{100_000}, Values: [][]float32{{}}}, Add, "[1 2 NaN 4 NaN]"},
	} {
		got := Merge(Minutes, []Combine{test.how}, long, test.other)
		if text := fmt.Sprint(got.Values[0]); text != test.want || got.Times[0].Unix() != 100 {
			t.Errorf("%s: got %s from %v, want %s", name, text, got.Times[0], test.want)
		}
	}
	if got := Merge(Minutes, OfTopic); len(got.Values) != 2 || len(got.Times) != 0 {
		t.Errorf("without series: %+v", got)
	}
}

func TestCombinations(t *testing.T) {
	if len(OfBrokers) != brokerQuantities || len(OfQueue) != queueQuantities || report.Spans != spanCount {
		t.Error("the reports do not fit the history")
	}
}
