package history

import (
	"math"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report"
)

// This file turns the samples of one broker into a report, and merges the reports of all brokers. Values[q][i] is quantity q at
// the i-th time. An unknown value is NaN in Samples, and negative in a report, because JSON has no NaN.

// Series converts the samples to a report.
func (s Samples) Series(now time.Time) *report.Series {
	out := &report.Series{NowMS: now.UnixMilli(), Values: make([][]float32, len(s.Values))}
	for _, t := range s.Times {
		out.TimesMS = append(out.TimesMS, t.UnixMilli())
	}
	for q, values := range s.Values {
		for _, v := range values {
			if math.IsNaN(v) {
				v = -1
			}
			out.Values[q] = append(out.Values[q], float32(v)) // no loss: the history stores fewer bits than that
		}
	}
	return out
}

// Combine makes one value of the values of two brokers.
type Combine func(a, b float64) float64

// Add is the Combine for traffic.
func Add(a, b float64) float64 { return a + b }

// These say how the values of two brokers are combined, with one element for each quantity of a series.
var (
	OfBrokers = []Combine{Add, Add, Add, math.Max, math.Max, math.Max} // bytes in, bytes out, records, and three latencies
	OfTopic   = []Combine{Add, Add}                                    // bytes in and out
	OfGroup   = []Combine{Add}                                         // the lag
	OfQueue   = []Combine{Add, Add, Add, Add, Add, Add}                // the counts of a share group's records
)

// Merge combines the series of several brokers for a span of time. how has a Combine for each quantity. Each broker takes its
// samples at its own moments. The result has the times of the longest series (the first, if several are equally long), and takes
// the nearest sample from each other series. So it is the same whichever broker merges. A value is unknown if no broker has one.
func Merge(span Span, how []Combine, all ...*report.Series) Samples {
	out := Samples{Values: make([][]float64, len(how))}
	if len(all) == 0 {
		return out
	}
	longest := slices.MaxFunc(all, func(a, b *report.Series) int { return len(a.TimesMS) - len(b.TimesMS) })
	for _, at := range longest.TimesMS {
		out.Times = append(out.Times, time.UnixMilli(at))
	}
	for q := range how {
		out.Values[q] = slices.Repeat([]float64{math.NaN()}, len(out.Times))
	}
	step := (span.Length() / pointsPerSpan).Milliseconds() // the time between two samples
	for _, s := range all {
		// skew is how far this broker's clock is ahead of the clock of the longest series. NowMS is the time at which a report was
		// made. The reports were made a few seconds apart at most, and rounding to Interval (10 s) removes that part of the difference.
		skew := (time.Duration(s.NowMS-longest.NowMS) * time.Millisecond).Round(Interval).Milliseconds()
		for i, at := range longest.TimesMS {
			if j, found := nearest(s.TimesMS, at+skew, step); found {
				combineSample(out, i, s, j, how)
			}
		}
	}
	return out
}

// combineSample combines sample j of one broker's series into sample i of out.
func combineSample(out Samples, i int, s *report.Series, j int, how []Combine) {
	for q := range min(len(how), len(s.Values)) {
		if j >= len(s.Values[q]) || s.Values[q][j] < 0 { // this broker has no value
			continue
		}
		v := float64(s.Values[q][j])
		if before := out.Values[q][i]; !math.IsNaN(before) {
			v = how[q](before, v)
		}
		out.Values[q][i] = v
	}
}

// nearest returns the index of the time that is nearest to at, if one is near enough. A later time may be a step away. An
// earlier one may be one and a half steps away, because the next sample may not be taken yet.
func nearest(times []int64, at, step int64) (i int, found bool) {
	if len(times) == 0 {
		return 0, false
	}
	i, _ = slices.BinarySearch(times, at)
	earlierIsNearer := i == len(times) || (i > 0 && at-times[i-1] <= times[i]-at)
	if earlierIsNearer {
		return i - 1, at-times[i-1] <= step*3/2
	}
	return i, times[i]-at <= step
}
