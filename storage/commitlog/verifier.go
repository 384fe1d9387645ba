package commitlog

import (
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// verifier reads the batches of a segment in order, and checks each. Everything that passes old batches on reads through it.
//
// The checksum covers a batch from its attributes on. A wrong length or format changes which bytes are covered, so the checksum fails
// then too. That leaves two fields:
//
//   - The base offset is right if the batch continues the one before it, and the next one continues it. The batches beside a hole
//     have entries in the offset index.
//   - The leader epoch must be the one that the log's list has for these offsets.
//
// Only one goroutine may use a verifier.
type verifier struct {
	view
	in     batchReader
	offset int64       // the offset after the last piece
	index  indexCursor // of the offset index
	buffer *[]byte     // from verifierBuffers

	// These fields differ during a recovery.
	recovers    bool     // the offset index and the last leader epochs are still to be built, and the end of the log is unknown
	following   *segment // the next segment, which the log does not list yet; or nil
	searchBelow int64    // damage from this offset on ends the segment; below it, the verifier goes on with the next intact batch
}

// piece is a batch, or the damage between two intact batches.
type piece struct {
	header              // position and size are always set
	batch  record.Batch // valid until the verifier goes on; nil unless the checksum is right
	damage *damage      // nil if the batch is intact
}

// verifierChunk is how many bytes a verifier reads at once. They stay in the processor's cache for the checksum.
const verifierChunk = 128 << 10

var verifierBuffers = sync.Pool{New: func() any { return new([]byte) }}

// verifyFrom returns a verifier for the batches from a position on. None of them has an offset below the given one. The caller
// must release the verifier, and keep the view open until then.
func (v *view) verifyFrom(position, offset int64) *verifier {
	vf := &verifier{view: *v, offset: offset, searchBelow: math.MaxInt64, buffer: verifierBuffers.Get().(*[]byte)}
	vf.in = batchReader{file: v.file, pos: position, end: v.size, chunk: verifierChunk, buf: *vf.buffer}
	return vf
}

func (v *verifier) release() {
	if cap(v.in.buf) <= hugeBatch {
		*v.buffer = v.in.buf
		verifierBuffers.Put(v.buffer)
	}
}

// next returns the next piece, or io.EOF at the end of the segment. It does not report damage, and fails only if a read does.
func (v *verifier) next() (piece, error) {
	if v.offset >= v.limit && !v.sealed { // further bytes belong to a later append
		return piece{}, io.EOF
	}
	h, b, err := v.in.next()
	switch {
	case isBadBatch(err):
		return v.skipDamage(h.position, h.position, err)
	case err != nil:
		return piece{}, err
	case b == nil:
		return v.checkEnd()
	}
	if err := checkCRC(b); err != nil {
		return v.skipDamage(h.position, h.position, err)
	}
	if checkOffsets(v.segment.base, v.offset-1, h) != nil || h.last >= v.limit {
		return v.skipDamage(h.position, h.position, fmt.Errorf("it has the offsets %d to %d, and %d is due", h.base, h.last, v.offset))
	}
	return v.checkNeighbours(piece{header: h, batch: b})
}

func isBadBatch(err error) bool {
	return errors.Is(err, kerr.CorruptMessage) || errors.Is(err, record.ErrTruncated)
}

// checkNeighbours checks the base offset and the leader epoch of a batch whose checksum is right.
func (v *verifier) checkNeighbours(p piece) (piece, error) {
	after, hasAfter, err := v.peek()
	if err != nil {
		return piece{}, err
	}
	followsHole := p.base > v.offset
	precedesHole := hasAfter && after.base > p.nextOffset()
	isIndexed := false
	if (followsHole || precedesHole) && p.magic >= 2 && !v.recovers {
		if isIndexed, p.damage, err = v.checkIndexEntry(p.header); err != nil {
			return piece{}, err
		}
	}
	if overlaps := hasAfter && after.base <= p.last && after.base >= v.offset; overlaps && followsHole && !isIndexed {
		// One of the two has a wrong base offset. If this batch fills the hole exactly, it is this one. Otherwise neither counts.
		lastSuspect := after.position
		if v.offset+p.nextOffset()-p.base == after.base {
			lastSuspect = p.position
		}
		reason := fmt.Errorf("it has the offsets %d to %d, and the next batch begins at %d", p.base, p.last, after.base)
		return v.skipDamage(p.position, lastSuspect, reason)
	}
	if p.damage == nil {
		if p.damage, err = v.checkEpoch(p.header, after, hasAfter); err != nil {
			return piece{}, err
		}
	}
	mayBelongInHole := p.damage != nil && p.damage.Suffix == logSuffix && !isIndexed
	if mayBelongInHole && followsHole {
		p.damage.From = v.offset
	}
	if mayBelongInHole && precedesHole {
		p.damage.To = min(after.base, v.limit)
	}
	v.offset = p.nextOffset()
	return p, nil
}

// peek returns the unchecked header of the next batch. ok is false if there is none that can be parsed.
func (v *verifier) peek() (h header, ok bool, err error) {
	if len(v.in.have) < longestHeader {
		return v.headerAt(v.in.pos)
	}
	h, complete, parseErr := parseHeader(v.in.have)
	h.position = v.in.pos
	return h, parseErr == nil && complete && h.position+h.size <= v.size, nil
}

// checkIndexEntry compares a batch with the entry that the offset index has for its position, if any.
func (v *verifier) checkIndexEntry(h header) (isIndexed bool, _ *damage, _ error) {
	offsets := &v.segment.indexes().offsets
	entry, err := v.index.firstFrom(&offsets.indexFile, offsetEntryPosition, h.position)
	if entry == nil {
		return false, nil, err
	}
	last, position := offsets.parse(entry)
	if position != h.position || last == h.last {
		return position == h.position, nil, nil
	}
	if matches, err := v.entryMatches(h, last); matches || err != nil {
		return false, nil, err
	}
	return false, v.contradict(h, "the index has the last offset %d for the batch that ends at %d", last, h.last), nil
}

// checkEpoch compares the leader epoch of a batch with the list. after is the next batch of the segment.
func (v *verifier) checkEpoch(h, after header, hasAfter bool) (_ *damage, err error) {
	if v.recovers {
		v.epochList = v.epochs.all()
	}
	listed, agrees := v.listedEpoch(h)
	if agrees {
		return nil, nil
	}
	// A crash can take the last epochs from the list. Epochs ascend, so the next batch must not have an earlier one.
	mayBeNew := v.recovers && !v.epochs.hasEpochOrLater(h.epoch) && h.base >= v.epochList[len(v.epochList)-1].offset
	if mayBeNew && !hasAfter && v.following != nil {
		after, hasAfter, err = v.following.headerAtPosition(0, v.following.size.Load())
		err = unlessBadBatch(err)
	}
	if err != nil || mayBeNew && (!hasAfter || after.epoch >= h.epoch || after.epoch < listed) {
		return nil, err
	}
	return v.contradict(h, "the batch has leader epoch %d, and %s has %d", h.epoch, epochsFile, listed), nil
}

// listedEpoch returns the leader epoch that the list has for a batch, or −1. The list may begin after the log, or inside a batch.
func (v *view) listedEpoch(h header) (listed int32, agrees bool) {
	listed = epochAt(v.epochList, h.last)
	if h.magic < 2 || h.epoch == record.NoLeaderEpoch || listed < 0 {
		return listed, true
	}
	if atBase := epochAt(v.epochList, h.base); atBase >= 0 && atBase != listed {
		return listed, false
	}
	return listed, h.epoch == listed
}

// contradict returns the damage of a batch that has the right checksum, but disagrees with another file.
func (v *view) contradict(h header, format string, args ...any) *damage {
	return &damage{
		Kind: contradiction, Segment: v.segment.base, Suffix: logSuffix, From: h.base, To: h.nextOffset(), Reason: fmt.Sprintf(format, args...),
	}
}

// checkEnd is called at the end of the file. It returns io.EOF, unless the segment lacks its last batches.
func (v *verifier) checkEnd() (piece, error) {
	from := v.offset
	if from >= v.limit || v.recovers { // a recovery compares the segments itself
		return piece{}, io.EOF
	}
	v.offset = v.limit
	indexed, err := v.segment.lastIndexedOffset()
	if err != nil {
		return piece{}, err
	}
	missing := v.segment.missingEnd(from, v.limit)
	// The active segment of a follower can end inside a hole. A sealed one ends early if its indexes cannot store the next offsets.
	isExplained := v.mayHaveHoles(v.segment) || !v.sealed || !fits(v.segment.base, v.limit-1)
	// The empty segments of Kafka's cleaner outlast the topic's compaction. A recovery may know better, and has emptied the indexes.
	isLeftOver := v.size == 0 && v.checkKnownDamage(from) == nil
	switch {
	case indexed < from && (isExplained || isLeftOver):
		return piece{}, io.EOF
	case indexed < from || indexed >= v.limit || isExplained: // the topic may have been compacted once, or the index may be wrong
		missing.Kind = contradiction
	}
	return piece{header: header{position: v.size}, damage: missing}, nil
}

// skipDamage returns the damage that begins at a position, and moves on to the next intact batch. That batch begins after the
// position lastSuspect.
func (v *verifier) skipDamage(position, lastSuspect int64, reason error) (piece, error) {
	intact := header{position: v.size, base: max(v.limit, v.offset)}
	if v.offset < v.searchBelow {
		h, found, err := v.findIntactAfter(lastSuspect)
		if err != nil {
			return piece{}, err
		}
		if found {
			intact = h
		}
	}
	text := strings.TrimSuffix(reason.Error(), ": "+kerr.CorruptMessage.Error())
	d := &damage{Kind: badBatches, Segment: v.segment.base, Suffix: logSuffix, From: v.offset, To: intact.base}
	d.Reason = fmt.Sprintf("the batch at position %d is invalid: %s", position, text)
	v.offset = intact.base
	v.in.seek(intact.position)
	return piece{header: header{position: position, size: intact.position - position}, damage: d}, nil
}

func (p piece) isTransactional() bool {
	return p.batch != nil && p.magic >= 2 && p.batch.IsTransactional()
}

// lastOffset returns the last offset that a piece covers.
func (p piece) lastOffset() int64 {
	if p.damage != nil {
		return p.damage.To - 1
	}
	return p.last
}

// nextFrom is next, but skips the pieces that end below an offset.
func (v *verifier) nextFrom(offset int64) (piece, error) {
	for {
		p, err := v.next()
		if err != nil || p.lastOffset() >= offset {
			return p, err
		}
	}
}

// nextIntact returns the next batch that ends at or after an offset. It reports damage, and returns its error. It skips damage that
// affects no offsets.
func (v *verifier) nextIntact(offset int64) (piece, error) {
	for {
		p, err := v.nextFrom(offset)
		if err != nil || p.damage == nil {
			return p, err
		}
		if err := v.report(p.damage); p.damage.From < p.damage.To {
			return p, err
		}
	}
}
