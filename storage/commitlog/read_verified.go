package commitlog

import (
	"errors"
	"io"
	"time"
)

// This file has the read of records that are not among the newest. It checks the batches, and then returns them as a range of the
// file, like any read. The range ends before damage, and a read that begins there fails.

// readLimits are the parameters of Reader.Read.
type readLimits struct {
	from, upTo int64
	maxBytes   int32
	minOne     bool
	wholeOnly  bool // the range must not end inside a batch, and maxBytes limits only the work of a check
}

// readVerified is Reader.read with a check.
func (rd *Reader) readVerified(list []*segment, limits readLimits) (Range, error) {
	if err := rd.checkKnownDamage(limits.from); err != nil {
		return Range{}, err
	}
	i, err := segmentOf(list, limits.from)
	if err != nil {
		return Range{}, err
	}
	for ; i < len(list) && list[i].base < limits.upTo; i++ {
		r, err := rd.readSegment(list[i], limits)
		if !errors.Is(err, io.EOF) { // otherwise compaction has removed the end of the segment
			return r, err
		}
	}
	return Range{}, nil
}

// readSegment reads from one segment. The error is io.EOF if it has no batch from limits.from on.
func (rd *Reader) readSegment(s *segment, limits readLimits) (Range, error) {
	view, err := rd.openView(s)
	if err != nil {
		return Range{}, err
	}
	r, err := view.verifiedRange(limits)
	if r.Len == 0 {
		view.close()
	}
	return r, err
}

// verifiedRange returns the batches for a read. Unless the range is empty, it takes over the view's file.
func (v *view) verifiedRange(limits readLimits) (Range, error) {
	batches, err := v.verifyAt(limits.from)
	if err != nil {
		return Range{}, err
	}
	defer batches.release()
	batches.in.chunk = min(verifierChunk, int64(limits.maxBytes)+2*blockSize)
	first, err := batches.nextIntact(limits.from)
	if err != nil {
		return Range{}, err
	}
	if first.last >= limits.upTo || first.size > int64(limits.maxBytes) && !limits.minOne {
		return Range{}, nil
	}
	v.segment.noteTransactional(first)
	r := Range{
		File: v.file, Pos: first.position, Len: int(first.size), BaseOffset: first.base,
		segment: v.segment, firstBatchSize: first.size, verifiedEnd: first.nextOffset(), verifiedAt: time.Since(clockBegan),
	}
	if err := batches.extend(&r, limits); err != nil {
		return Range{}, err
	}
	return r, nil
}

// extend checks the batches after the first one of a range, and adds them to it.
func (v *verifier) extend(r *Range, limits readLimits) error {
	for r.Len < int(limits.maxBytes) {
		h, ok, err := v.peek()
		switch {
		case err != nil, ok && h.last >= limits.upTo:
			return err
		case ok && int64(r.Len)+h.size > int64(limits.maxBytes) && (limits.wholeOnly || r.firstBatchSize >= largeBatch):
			return nil
		}
		v.in.chunk = min(verifierChunk, int64(int(limits.maxBytes)-r.Len+longestHeader)) // the rest would be read in vain
		p, err := v.next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case p.damage != nil:
			_ = v.report(p.damage) // the next read begins at the damage, and gets the error
			return nil
		case !ok: // the file has changed since the look at the header
			return nil
		}
		v.segment.noteTransactional(p)
		r.Len = min(r.Len+int(p.size), int(limits.maxBytes)) // readers drop an incomplete batch
		r.verifiedEnd = p.nextOffset()
	}
	return nil
}
