package history

// topic is the traffic of one topic.
type topic struct {
	in, out      int64 // the counters at the last sample
	seenInSample int   // the number of the last sample that had the topic
	*series            // nil if there was no traffic for a day
}

// totalTraffic is the traffic of all topics.
type totalTraffic struct {
	inRate, outRate float64 // in bytes per second
	records         int64   // the running total of the records that clients have sent
}

// sampleTopics adds a sample to each topic that the source reports. The caller holds h.mu.
func (h *History) sampleTopics(elapsedSeconds float64) (all totalTraffic) {
	all.records = h.source.Topics(func(name string, in, out int64) {
		t := h.topics[name]
		if t == nil {
			t = &topic{}
			h.topics[name] = t
		}
		inRate, outRate := t.updateCounters(in, out, elapsedSeconds)
		t.addSample(h.sampleCount, inRate, outRate)
		all.inRate += inRate
		all.outRate += outRate
	})
	return all
}

// updateCounters stores the running totals of bytes, and returns the bytes per second since the last sample.
func (t *topic) updateCounters(in, out int64, elapsedSeconds float64) (inRate, outRate float64) {
	if in < t.in || out < t.out { // the topic was deleted and created again
		t.in = 0
		t.out = 0
	}
	inRate = float64(in-t.in) / elapsedSeconds
	outRate = float64(out-t.out) / elapsedSeconds
	t.in = in
	t.out = out
	return inRate, outRate
}

func (t *topic) addSample(number int, inRate, outRate float64) {
	t.seenInSample = number
	if t.series == nil && inRate+outRate > 0 {
		t.series = newSeries(0, topicAggregators...) // all earlier points are 0
	}
	if t.series != nil {
		t.series.add(number, inRate, outRate)
	}
}

// freeIdleTopics frees the series that are idle, which means that all their points are zero. Call it after sampleTopics.
func (h *History) freeIdleTopics() {
	// The method idle reads the whole series, so a topic that still exists is tested only every 12 minutes.
	startsDayPoint := h.sampleCount%samplesPerStep[Day] == 0
	for name, t := range h.topics {
		isGone := t.seenInSample != h.sampleCount // the source has not reported it for the present sample
		switch {
		case isGone && (t.series == nil || t.series.idle()):
			delete(h.topics, name)
		case isGone: // add zeros, or its series would never become idle
			t.series.add(h.sampleCount, 0, 0)
		case t.series != nil && startsDayPoint && t.series.idle():
			t.series = nil
		}
	}
}
