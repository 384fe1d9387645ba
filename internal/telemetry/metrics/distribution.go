package metrics

// Distribution has the values that histograms got in the last minutes, as a count for each bucket. [Recent.Of] returns it.
type Distribution struct {
	Total  uint64 // number of values since the start
	Count  uint64 // number of values in the last minutes
	counts [buckets]uint64
}

// add adds all values that the histograms have got since the start. It does not change Count.
func (d *Distribution) add(histograms ...*Histogram) {
	for _, h := range histograms {
		for i := range h.counts {
			n := h.counts[i].Load()
			d.counts[i] += n
			d.Total += n
		}
	}
}

// AddZeros adds zeros until there are count values. A hot path whose values are nearly always zero can
// thus record only the others, and the reader fills in the zeros.
func (d *Distribution) AddZeros(count uint64) {
	if count > d.Count {
		d.counts[0] += count - d.Count
		d.Count = count
	}
}

// Quantile returns the q-quantile, such as the median for 0.5, or 0 if there are no values. It finds the bucket
// that has the value of that rank, and interpolates as if the bucket's values were spread evenly.
func (d *Distribution) Quantile(q float64) float64 {
	rank := q * float64(d.Count)
	seen := 0.0 // the number of values in the earlier buckets
	last := 0.0 // the upper end of the last bucket with values
	for i, n := range d.counts {
		if n == 0 {
			continue
		}
		low, width := bounds(i)
		if width == 1 {
			width = 0 // all values in this bucket are the same integer, so do not interpolate
		}
		if seen+float64(n) >= rank {
			return low + width*max(rank-seen, 0)/float64(n)
		}
		seen += float64(n)
		last = low + width
	}
	return last
}

// Mean estimates the mean of the distribution's values from their buckets. It is 0 if there are none.
func (d *Distribution) Mean() float64 { return sumOf(&d.counts) / float64(max(d.Count, 1)) }
