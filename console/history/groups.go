package history

// group is the history of one group's lag. Most groups of a large cluster are idle, so taking a sample writes nothing while
// the lag stays the same. The skipped samples are added to the series when the lag changes, or when somebody reads it.
//
// A group's series has one quantity, the lag. A point that covers several samples has their highest lag.
type group struct {
	lag   point   // the current lag
	since int     // the number of the first sample with this lag
	past  *series // the samples before that; nil if the group has never had another lag
}

// changeGroups sets the lags from the next sample on, and forgets the groups that have gone.
func (h *History) changeGroups(lags map[string]int64, gone []string) {
	for _, name := range gone {
		delete(h.groups, name)
	}
	for name, lag := range lags {
		next := pointOf(float64(lag))
		g := h.groups[name]
		switch {
		case g == nil:
			h.groups[name] = &group{lag: next, since: h.sampleCount}
		case g.lag != next:
			g.past = g.fillUpTo(h.sampleCount)
			g.lag = next
			g.since = h.sampleCount
		}
	}
}

// fillUpTo returns the series of all samples before end. It writes the current lag for the skipped samples, into g.past if that
// exists, and otherwise into a new series. A later call may write the same samples again, which does no harm.
func (g *group) fillUpTo(end int) *series {
	s := g.past
	if s == nil {
		s = newSeries(unknownPoint, highest)
	}
	s.addRange(g.since, end, g.lag) // adds g.lag as each sample from g.since to end-1
	return s
}

// Group returns the lag of a group. known is false if this broker does not coordinate the group.
func (h *History) Group(name string, span Span) (s Samples, known bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	g := h.groups[name]
	if g == nil {
		return Samples{}, false
	}
	const onlyLag = 1 // the number of quantities in the series
	return h.read(g.fillUpTo(h.sampleCount), onlyLag, span), true
}

// Lags calls yield for each group with its lags in the last n samples, the oldest first. It leaves out the groups whose lag
// has not changed in these samples.
func (h *History) Lags(n int, yield func(group string, lags []int64)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	first := max(h.sampleCount-min(n, pointsPerSpan), 0)
	for name, g := range h.groups {
		if g.past == nil || g.since <= first {
			continue
		}
		var lags []int64
		const lagQuantity = 0
		ring := g.fillUpTo(h.sampleCount).ring(lagQuantity, Minutes)
		for sample := first; sample < h.sampleCount; sample++ {
			if p := ring[sample%pointsPerSpan]; p != unknownPoint {
				lags = append(lags, int64(p.value()))
			}
		}
		yield(name, lags)
	}
}
