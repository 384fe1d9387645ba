package logdump

import (
	"cmp"
	"fmt"
	"path/filepath"
)

// segment examines a .log file, batch by batch, and reports damage. After damage it searches for the next intact batch, and continues
// there. Each call of reportDamage clears chain.nextIsReliable, because the damaged bytes may have held any number of offsets. The next
// intact batch sets it again.
type segment struct {
	*Dump
	reader *fileReader // keeps the first error of the disk in reader.err
	base   int64       // the base offset from the file's name; −1 if unknown
	decode decoder
	// searchBudget limits the search for an intact batch after damage: this many bytes may still be checksummed in vain.
	searchBudget int64

	// These serve the check that each aborted transaction is in the segment's transaction index (aborts.go).
	identity  segmentIdentity // shows later whether a broker has replaced the file
	txnIndex  *txnIndexReader // nil before the first aborted transaction
	unindexed []transaction   // the aborted transactions that were not found in txnIndex
}

// A segment's searchBudget is about searchBudgetFactor times the size of its file. Without a limit, a file full of false
// batch headers would be checksummed again for each of them.
const searchBudgetFactor = 8

// examineSegment examines the .log file f.
func (d *Dump) examineSegment(f *fileReader, base int64, scope dumpScope) {
	info, err := f.file.Stat()
	if err != nil {
		f.err = err
		return
	}
	path, _ := filepath.Abs(d.path) // only the choice of the decoder needs it; after an error, records are shown as bytes
	s := segment{
		Dump:         d,
		reader:       f,
		base:         base,
		decode:       decoderOf(cmp.Or(d.Topic, partitionNameOf(path))),
		searchBudget: searchBudgetFactor*f.size + blockSize,
		identity:     segmentIdentity{d.path, info},
	}
	d.chain.next = max(d.chain.next, base)
	d.chain.nextIsReliable = base >= 0
	position := int64(0)
	end := f.size // what a broker appends from now on is not examined
	for position < end && f.err == nil && d.showErr == nil {
		position = s.examineAt(position)
	}
	s.txnIndex.close()
	s.checkAborts(scope)
}

// examineAt examines what is at a position, and returns the next position.
func (s *segment) examineAt(position int64) int64 {
	h, headerFlaw := s.reader.header(position)
	if headerFlaw == cutOff && s.reader.refreshSize() {
		h, headerFlaw = s.reader.header(position)
	}
	if headerFlaw != "" {
		if s.reader.zerosFrom(position) { // the rest of the file has only zeros
			zerosEnd := s.reader.size // saved, because examineZeros reads the file's size again
			s.examineZeros(position)
			return zerosEnd
		}
		return s.skipDamage(position, string(headerFlaw))
	}
	sum := s.reader.checksum(h)
	if sum == h.crc {
		s.checkOffsets(h)
		const intact = true
		s.examineBatch(h, intact)
		return h.end()
	}
	return s.examineDamagedBatch(h, position, sum)
}

// examineDamagedBatch reports a batch whose bytes have the wrong checksum, sum, and returns the next position.
func (s *segment) examineDamagedBatch(h header, position int64, sum uint32) int64 {
	cause := fmt.Sprintf("the batch at offset %d has the checksum %08x, and its bytes have %08x", h.base, h.crc, sum)
	_, nextHeaderFlaw := s.reader.header(h.end())
	if s.searchBudget < h.size {
		s.searchBudget = -1 // used up: skipDamage does not search, and reports the rest of the file
		return s.skipDamage(position, cause)
	}
	if s.isGarbageAt(h.end(), nextHeaderFlaw) { // the batch's length may be damaged too, so search from its start
		s.searchBudget -= h.size // these bytes were checksummed in vain
		return s.skipDamage(position, cause)
	}
	// The length seems right, so continue after the batch. That needs no search, and costs no budget.
	s.reportDamage(s.reader, position, h.size, "%s", cause)
	const intact = false
	s.examineBatch(h, intact)
	return h.end()
}

// isGarbageAt reports whether a position has neither a batch, nor the end of the file, nor unused space. headerFlaw is the flaw of
// the header there.
func (s *segment) isGarbageAt(position int64, headerFlaw flaw) bool {
	return headerFlaw != "" && position < s.reader.size && !s.reader.zerosFrom(position)
}

// checkOffsets checks that a batch with the right checksum continues the log, and advances s.chain.next. Its offsets can still
// be wrong, because the checksum does not cover the base offset.
func (s *segment) checkOffsets(h header) {
	fitsSegment := h.last <= lastOffsetOf(s.base)
	// Absent offsets before the batch show only in format 2. The headers of older formats have only the last offset.
	skipsOffsets := h.base > s.chain.next && h.magic == 2 && s.chain.nextIsReliable
	s.chain.nextIsReliable = true // unless a case below reports damage
	switch {
	case h.base < s.chain.next:
		s.reportDamage(s.reader, h.position, h.size, "the batch has offset %d, but the log had reached %d: one of the two is wrong",
			h.base, s.chain.next)
	case !fitsSegment:
		s.reportDamage(s.reader, h.position, h.size, "offset %d does not fit into a segment that begins at %d", h.last, s.base)
	case skipsOffsets && s.chain.sawKeylessRecord: // compaction has not been here, because it removes records without keys
		s.reportDamage(s.reader, h.position, h.size, "the batch has offset %d, but the log had only reached %d and is not compacted: "+
			"batches are lost, or the offset is wrong", h.base, s.chain.next)
		return // the offset may be too high, and all following batches would then seem too low
	case skipsOffsets: // compaction may have removed the missing batches
		s.chain.compactedUpTo = h.base
	}
	if fitsSegment {
		s.chain.next = h.last + 1
	}
}

// examineZeros reports that the rest of the file has only zeros. In the last segment they are unused space. A broker removes
// that space before it begins the next segment, so in an older segment they mean that batches are lost.
func (s *segment) examineZeros(position int64) {
	isOlder := s.base >= 0 && hasFile(filepath.Dir(s.path), func(f fileName) bool { return f.suffix == ".log" && f.base > s.base })
	// A running broker may just have rolled the segment, and so have filled or removed the zeros. So they are checked again.
	s.reader.refreshSize()
	if !isOlder {
		s.show(Batches, "unused", Field{"position", position}, Field{"bytes", max(s.reader.size-position, 0)})
		return
	}
	if stillZeros := position < s.reader.size && s.reader.zerosFrom(position); stillZeros {
		s.reportDamage(s.reader, position, s.reader.size-position,
			"the segment ends with zeros, but it is not the last one: batches may be lost")
	}
}

// skipDamage reports the bytes up to the next intact batch as damaged, and returns its position. It tries each following byte as
// the start of a batch, and computes a checksum only where it finds a valid header with plausible offsets.
func (s *segment) skipDamage(position int64, cause string) int64 {
	for p := position + 1; p < s.reader.size && s.reader.err == nil && s.searchBudget >= 0; p++ {
		h, headerFlaw := s.reader.header(p)
		if headerFlaw != "" || h.base < s.chain.next || h.last > lastOffsetOf(s.base) {
			continue
		}
		if s.reader.checksum(h) == h.crc {
			s.reportDamage(s.reader, position, p-position, "%s; the next intact batch has offset %d", cause, h.base)
			return p
		}
		s.searchBudget -= h.size
	}
	s.reportDamage(s.reader, position, s.reader.size-position, "%s; no intact batch was found after it", cause)
	return s.reader.size
}
