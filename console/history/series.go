package history

import (
	"slices"
)

// series keeps the history of one or more quantities. Each quantity has a ring buffer of points for each span.
type series struct {
	aggregators []aggregator // one for each quantity
	values      []point      // all rings in one piece, ordered by quantity and span
}

// aggregator computes the point of a longer step from the points of the shorter steps in it. It is [mean] or [highest].
type aggregator func(values []point) point

// newSeries returns a series of len(aggregators) quantities, with all points set to initial.
func newSeries(initial point, aggregators ...aggregator) *series {
	return &series{aggregators: aggregators, values: slices.Repeat([]point{initial}, len(aggregators)*int(spanCount)*pointsPerSpan)}
}

// ring returns the points of a quantity in a span.
func (s *series) ring(quantity int, span Span) []point {
	from := (quantity*int(spanCount) + int(span)) * pointsPerSpan
	return s.values[from : from+pointsPerSpan]
}

// add adds the sample with this number. It has one value for each quantity.
func (s *series) add(sample int, values ...float64) {
	for q, v := range values {
		s.ring(q, Minutes)[sample%pointsPerSpan] = pointOf(v)
		for span := Hours; span < spanCount; span++ {
			s.updateNewestPoint(q, span, sample)
		}
	}
}

// updateNewestPoint computes a span's newest point again from the next shorter span. For example, at sample 14, slot 2 of Hours is
// computed from the slots 12 to 14 of Minutes.
func (s *series) updateNewestPoint(quantity int, span Span, sample int) {
	slot := span.slotOf(sample)
	firstSample := slot * samplesPerStep[span]
	shorter := span - 1
	parts := slots(s.ring(quantity, shorter), shorter.slotOf(firstSample), shorter.slotOf(sample))
	s.ring(quantity, span)[slot%pointsPerSpan] = s.aggregators[quantity](parts)
}

func (s Span) slotOf(sample int) int { return sample / samplesPerStep[s] }

// slots returns the points from slot first to slot last, which are parts of one point of the next longer span. They never wrap
// around the end of the ring, because such a point has 6 or 12 parts, and both numbers divide the ring's length.
func slots(ring []point, first, last int) []point {
	from := first % pointsPerSpan
	return ring[from : from+last-first+1]
}

// addRange adds the point p for all samples from first to end-1. The series must have one quantity, whose aggregator is [highest].
// It is faster than add for each sample, because it writes each slot at most once. It may be called again with the same first
// sample and a later end.
func (s *series) addRange(first, end int, p point) {
	if first >= end {
		return
	}
	for span, step := range samplesPerStep {
		ring := s.ring(0, Span(span))
		last := (end - 1) / step
		oldestInRing := last - pointsPerSpan + 1
		for slot := max(first/step, oldestInRing); slot <= last; slot++ {
			if slot*step < first { // the slot also covers samples before first, whose value must still count
				ring[slot%pointsPerSpan] = highest([]point{ring[slot%pointsPerSpan], p})
			} else {
				ring[slot%pointsPerSpan] = p
			}
		}
	}
}

// idle reports whether all points are 0.
func (s *series) idle() bool {
	return !slices.ContainsFunc(s.values, func(p point) bool { return p != 0 })
}
