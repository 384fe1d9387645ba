package logdump

import (
	"slices"

	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// This file decides whether segments of a log are lost. p.chain.next is where the examined segments end, and saved has the checkpoints
// of the log directory.
//
// A broker may be changing the directory meanwhile, so each check looks at the disk again before it reports a loss.

// checkEnd reports a log that ends before an offset which it had reached.
func (p *partition) checkEnd(saved storage.SavedOffsets) {
	if !p.chain.nextIsReliable {
		return // the end of the log is not known
	}
	if p.highestKnownEnd(saved) <= p.chain.next {
		return
	}
	// The log seems too short. But a broker may have truncated it meanwhile, or begun a segment, so read the evidence again.
	saved, _ = storage.ReadSavedOffsets(vfs.OS(), parentOf(p.dir))
	_, lastEpochStartNow, _ := commitlog.EpochRange(vfs.OS(), p.dir)
	// A truncation lowers the start of the last epoch. A higher start belongs to records that came after the segments were examined.
	p.lastEpochStart = min(p.lastEpochStart, lastEpochStartNow)
	knownEnd := p.highestKnownEnd(saved)
	if knownEnd <= p.chain.next {
		return
	}
	gapAtEnd := gap{from: p.chain.next, to: knownEnd + 1} // includes knownEnd, where a new and still empty segment would begin
	if !p.hasNewSegment(gapAtEnd) && !isGone(p.dir) {
		p.reportMissing(p.dir, "the end of the log is missing: its segments end before offset %d, "+
			"but its checkpoints or snapshots have offset %d", p.chain.next, knownEnd)
	}
}

// highestKnownEnd returns the highest end offset that the log has had, according to the checkpoints, the leader epochs and the snapshots.
func (p *partition) highestKnownEnd(saved storage.SavedOffsets) int64 {
	end := max(p.lastEpochStart, saved.RecoveryPoints[p.id], saved.HighWatermarks[p.id])
	for _, f := range p.files {
		isSnapshot := f.suffix == ".snapshot" && f.state == inUse
		// A snapshot is named after the log's end at its time. It no longer counts if a truncation has removed it since the listing.
		if isSnapshot && f.base > max(end, p.chain.next) && !isGone(p.pathOf(f)) {
			end = f.base
		}
	}
	return end
}

// checkGaps reports the gaps that neither compaction nor the deletion of records explains. Gracchus never leaves a gap between
// segments. Kafka's compaction does, and so does a Kafka follower that replicates a compacted log.
func (p *partition) checkGaps(saved storage.SavedOffsets) {
	logStart := saved.LogStarts[p.id]
	cleanerCheckpoint := saved.Cleaned[p.id]
	for _, g := range p.chain.gaps {
		isCompacted := g.to <= cleanerCheckpoint || p.chain.showsCompactionOf(g)
		switch {
		case g.to <= logStart:
			// The gap lies before the log start offset, so its records were deleted on purpose.
		case p.hasNewSegment(g):
			// A broker has filled the gap meanwhile.
		case p.listsSegment(awaitingSwap, func(base int64) bool { return base <= g.from }):
			// A compacted segment is about to replace those of the gap.
		case g.to == p.segmentBases[0]: // the gap lies before the first segment, whose base offset compaction never changes
			p.reportMissing(p.dir, "the first segment is missing: the leader epochs begin at offset %d, and the segments at %d", g.from, g.to)
		case isCompacted:
			p.Totals.Gaps++
			p.show(Batches, "gap", Field{"path", p.dir}, Field{"offset", g.from}, Field{"lastOffset", g.to - 1})
		default:
			p.reportMissing(p.dir, "a segment or its end is missing: none has the offsets %d to %d, and nothing shows that compaction has "+
				"removed them", g.from, g.to-1)
		}
	}
}

// hasNewSegment reports whether a segment that begins in a gap has appeared since the directory was listed.
func (p *partition) hasNewSegment(g gap) bool {
	return hasFile(p.dir, func(f fileName) bool {
		_, listed := slices.BinarySearch(p.segmentBases, f.base)
		return f.suffix == ".log" && !listed && f.base >= g.from && f.base < g.to
	})
}

// showsLostSegment reports whether an index shows that its segment is lost. A broker that deletes or replaces a segment
// renames its files one by one, so the listing may have caught it halfway. The function therefore looks for the segment in
// each state again, and checks that the index is still there.
func (p *partition) showsLostSegment(index fileName) bool {
	if len(p.segmentBases) > 0 && index.base < p.segmentBases[0] && p.firstEpochStart >= p.segmentBases[0] {
		return false // the index lies before the first segment and the first leader epoch, so its segment was deleted on purpose
	}
	for _, state := range []string{awaitingSwap, inUse, awaitingDeletion} {
		if !isGone(p.pathOf(fileName{base: index.base, suffix: ".log", state: state})) {
			return false
		}
	}
	return !isGone(p.pathOf(index))
}
