package history

import (
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/report"
)

// Samples are the points of a span, the oldest first.
type Samples struct {
	Times  []time.Time
	Values [][]float64 // by quantity; NaN if unknown
}

// Broker returns the quantities of the whole broker.
func (h *History) Broker(span Span) Samples {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.read(h.broker, brokerQuantities, span)
}

// Topic returns the bytes per second that clients sent to a topic and fetched from it.
func (h *History) Topic(name string, span Span) Samples {
	h.mu.Lock()
	defer h.mu.Unlock()
	var s *series
	if t := h.topics[name]; t != nil {
		s = t.series
	}
	const topicQuantities = 2 // BytesIn and BytesOut
	return h.read(s, topicQuantities, span)
}

// read returns the points of a series. s is nil for a topic without traffic, and all values are 0 then.
func (h *History) read(s *series, quantities int, span Span) Samples {
	samplesPerPoint := samplesPerStep[span]
	next := (h.sampleCount + samplesPerPoint - 1) / samplesPerPoint // rounds up, so that an unfinished point is included
	first := max(next-pointsPerSpan, 0)
	out := Samples{Values: make([][]float64, quantities)}
	for slot := first; slot < next; slot++ {
		out.Times = append(out.Times, time.UnixMilli(h.times[span][slot%pointsPerSpan]))
		for q := range quantities {
			value := 0.0
			if s != nil {
				value = s.ring(q, span)[slot%pointsPerSpan].value()
			}
			out.Values[q] = append(out.Values[q], value)
		}
	}
	return out
}

// Busiest returns the topics with traffic now, those with most first.
func (h *History) Busiest() []report.Traffic {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.sampleCount == 0 {
		return nil
	}
	var busy []report.Traffic
	latest := (h.sampleCount - 1) % pointsPerSpan // in the span Minutes, each sample has its own point
	for name, t := range h.topics {
		if t.series == nil { // a topic without traffic
			continue
		}
		in := t.ring(BytesIn, Minutes)[latest].value()
		out := t.ring(BytesOut, Minutes)[latest].value()
		if in+out > 0 {
			busy = append(busy, report.Traffic{Topic: name, In: in, Out: out})
		}
	}
	slices.SortFunc(busy, report.BusiestFirst)
	return busy
}
