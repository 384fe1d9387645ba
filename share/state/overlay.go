package state

// overlay lays b over the sorted batches old, and appends the resulting batches to dst. Offsets in a final state keep it, unless b is
// final too. For example:
//
//	old      0-4 available, 5-6 acknowledged
//	b        3-9 archiving
//	result   0-2 available, 3-4 archiving, 5-6 acknowledged, 7-9 archiving
//
// Adjacent batches become one if they are alike. With joinFinal, adjacent final batches become one even if they differ.
func overlay(dst, old []Batch, b Batch, joinFinal bool) []Batch {
	// add appends the offsets from first to last with the state of like. It extends the last batch of dst if it can.
	add := func(like Batch, first, last int64) {
		if first > last {
			return
		}
		if n := len(dst); n > 0 && dst[n-1].Last+1 == first {
			before := &dst[n-1]
			same := before.State == like.State && before.Count == like.Count && before.Cause == like.Cause && before.DueMS == like.DueMS
			bothFinal := before.State.Final() && like.State.Final()
			if same || (joinFinal && bothFinal) {
				before.Last = last
				return
			}
		}
		like.First = first
		like.Last = last
		dst = append(dst, like)
	}
	next := b.First // the first offset of b that is not in dst yet
	for _, o := range old {
		if o.State.Final() && !b.State.Final() { // o keeps its state, and b fills only the gap before it
			add(b, next, min(b.Last, o.First-1))
			add(o, o.First, o.Last)
			next = max(next, o.Last+1)
			continue
		}
		// b replaces the offsets that it shares with o. The parts of o before and after b stay.
		add(o, o.First, min(o.Last, b.First-1))
		if o.Last > b.Last {
			add(b, next, b.Last)
			add(o, max(o.First, b.Last+1), o.Last)
			next = b.Last + 1
		}
	}
	add(b, next, b.Last)
	return dst
}
