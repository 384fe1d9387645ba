package logdump

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// partition examines the files of one log, and looks for segments that are missing. examineFile advances chain.next through the batches
// of each segment. A segment that begins after chain.next leaves a gap. Gaps are recorded only while chain.nextIsReliable is set.
// Damage or a missing segment clears that flag, because the next offset is then unknown.
type partition struct {
	*Dump
	dir          string
	id           protocol.TopicPartition // zero if dir is not named after a partition; the checkpoints then have no entry for it
	files        []fileName
	segmentBases []int64 // the base offsets of the segments in use, ascending
	// The first and the last leader epoch begin at these offsets, so the log has once covered at least this range; −1 if unknown.
	firstEpochStart, lastEpochStart int64
	// shouldBeComplete is false for a directory that a broker is removing or still filling. Missing segments are normal there.
	shouldBeComplete bool
}

// examinePartition examines the log in dir. saved has the checkpoints of the log directory around it.
func (d *Dump) examinePartition(dir string, l listing, saved storage.SavedOffsets) {
	p := partition{Dump: d, dir: dir, files: l.files}
	p.id, _ = partitionOf(dir)
	for _, f := range l.files {
		if f.suffix == ".log" && f.state == inUse {
			p.segmentBases = append(p.segmentBases, f.base)
		}
	}
	p.shouldBeComplete = !strings.HasSuffix(filepath.Clean(dir), "-delete") && !strings.HasSuffix(filepath.Clean(dir), "-future")
	var err error
	p.firstEpochStart, p.lastEpochStart, err = commitlog.EpochRange(vfs.OS(), dir)
	if err != nil && p.shouldBeComplete {
		d.reportUnexaminedPath(dir, "missing segments cannot be found without the leader epochs: %v", err)
	}
	p.examineFilesInUse(saved.LogStarts[p.id])
	if p.shouldBeComplete {
		p.checkEnd(saved)
		p.checkGaps(saved)
	}
	// Examine the .swap files too, each with a chain of its own. After a crash during compaction, they can be the only files
	// with their records.
	for _, f := range l.files {
		if f.state == awaitingSwap {
			p.chain = chain{}
			p.examineFile(p.pathOf(f), wholeDirectory)
		}
	}
}

func (p *partition) pathOf(f fileName) string { return filepath.Join(p.dir, f.String()) }

// listsSegment reports whether the listing has a segment in this state whose base offset satisfies accept.
func (p *partition) listsSegment(state string, accept func(base int64) bool) bool {
	return slices.ContainsFunc(p.files, func(f fileName) bool { return f.state == state && f.suffix == ".log" && accept(f.base) })
}

// examineFilesInUse examines the segments in use with their indexes and snapshots, and records the gaps between the segments.
func (p *partition) examineFilesInUse(logStart int64) {
	// The first segment should normally begin at or before the first leader epoch. The chain therefore begins at that epoch, so that a
	// missing first segment shows as a gap.
	p.chain = chain{next: max(p.firstEpochStart, 0), nextIsReliable: p.mustBeginByFirstEpoch(), logStart: logStart}
	reportedMissing := map[int64]bool{} // by base offset, so that only one index of a lost segment reports it
	for _, f := range p.files {
		if f.state != inUse {
			continue
		}
		if f.suffix == ".log" {
			p.addSegmentToChain(f)
			continue
		}
		// f is an index or a snapshot. An index without its segment may show that the segment is lost.
		_, hasSegment := slices.BinarySearch(p.segmentBases, f.base)
		isIndexWithoutSegment := f.suffix != ".snapshot" && !hasSegment
		if isIndexWithoutSegment && !reportedMissing[f.base] && p.shouldBeComplete && p.showsLostSegment(f) {
			reportedMissing[f.base] = true
			p.chain.nextIsReliable = false
			p.reportMissing(p.pathOf(fileName{base: f.base, suffix: ".log"}), "the segment is missing, but its %s file is there", f.suffix)
		}
		p.examineIndexOrSnapshot(f)
	}
	// If there is no segment and no loss was reported above, treat the log as ending at 0. checkEnd can then report lost records.
	if len(p.segmentBases) == 0 && len(reportedMissing) == 0 {
		p.chain.next = 0
		p.chain.nextIsReliable = true
	}
}

// examineIndexOrSnapshot examines a file that is not a segment. Damage in it says nothing about the log's offsets, so the
// function restores nextIsReliable, which any report of damage clears.
func (p *partition) examineIndexOrSnapshot(f fileName) {
	wasReliable := p.chain.nextIsReliable
	p.examineFile(p.pathOf(f), wholeDirectory)
	p.chain.nextIsReliable = wasReliable
}

// addSegmentToChain records a gap before a segment, and examines the segment.
func (p *partition) addSegmentToChain(f fileName) {
	p.chain.noteSegmentStart(f.base)
	if isFirstSegment := f.base == p.segmentBases[0]; isFirstSegment {
		// The chain began at the first leader epoch, so that noteSegmentStart could find a gap before this segment. But the segment
		// may also have records before that epoch, and examineFile would report every batch below next as damage.
		p.chain.next = 0
	}
	problemsBefore := p.Totals.problems()
	stillExists := p.examineFile(p.pathOf(f), wholeDirectory)
	hasProblems := p.Totals.problems() != problemsBefore
	p.chain.nextIsReliable = stillExists && !hasProblems
}

// mustBeginByFirstEpoch reports whether the first segment must begin at or before p.firstEpochStart. In two cases it can begin
// later without a loss:
//
//   - The log is tiered. Its leader epochs also cover the segments that are only in remote storage.
//   - Retention has just renamed a segment to ".deleted", and has not updated the leader epochs yet.
func (p *partition) mustBeginByFirstEpoch() bool {
	return p.firstEpochStart >= 0 && len(p.segmentBases) > 0 && !p.mayBeTiered() &&
		!p.listsSegment(awaitingDeletion, func(base int64) bool { return base <= p.firstEpochStart })
}

// mayBeTiered reports whether the log has Gracchus's mark of a tiered log, or lies beside Kafka's cache of remote indexes.
func (p *partition) mayBeTiered() bool {
	return commitlog.IsTiered(vfs.OS(), p.dir) || !isGone(filepath.Join(parentOf(p.dir), tieredCache))
}
