package logdump

// chain follows the offsets of one log from batch to batch, and from segment to segment. Offsets can be absent because records are
// lost, or because compaction has removed them. chain collects the evidence that tells the two apart.
type chain struct {
	// next is the offset at which the next batch is expected. A batch below it is damage.
	next int64
	// nextIsReliable is false after damage or a missing segment. Absent offsets after next are not reported then.
	nextIsReliable bool
	// compactedUpTo is the end of the last absent offsets inside a segment, or 0. These are taken as the work of compaction, which
	// goes through a log from its start. So a value of 900 also explains why no segment has the offsets 100 to 200.
	compactedUpTo int64
	// sawKeylessRecord is true once a record without a key was seen. A compacted part of a log has no such records.
	sawKeylessRecord bool
	openTransactions map[int64]transaction // by producer id
	logStart         int64                 // consumers get no record before this offset
	gaps             []gap
}

// gap is a range of offsets that is absent before a segment.
type gap struct {
	from, to int64 // the offsets in [from, to) are absent
	// afterKeyless is set if a record without a key comes before the gap. Compaction would have removed that record on its way to
	// the gap. So compaction has not made this gap, whatever compactedUpTo says.
	afterKeyless bool
}

// noteSegmentStart records a gap if a segment begins after the expected offset.
func (c *chain) noteSegmentStart(base int64) {
	if c.nextIsReliable && base > c.next {
		c.gaps = append(c.gaps, gap{from: c.next, to: base, afterKeyless: c.sawKeylessRecord})
	}
}

// showsCompactionOf reports whether the batches show that compaction has passed a gap.
func (c *chain) showsCompactionOf(g gap) bool { return g.to <= c.compactedUpTo && !g.afterKeyless }
