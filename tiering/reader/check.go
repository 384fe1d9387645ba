package reader

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/commitlog"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
)

// checker checks the downloaded batches of a segment in order.
//
// The checksum does not cover a batch's base offset, length and leader epoch, so these are checked in other ways. A wrong
// length gives a wrong checksum. The epoch must be the one that the segment's metadata has for the offset. The offsets
// must lie between those of the neighbouring batches.
type checker struct {
	segment   *remote.Segment
	minOffset int64 // the first offset that is served; the download may begin with earlier batches
	// indexPosition is the position at which the download began, if the offset index has supplied it. Otherwise it is 0. The index
	// promises that the batch here ends below minOffset. If it ends later, the batch or the index is damaged.
	indexPosition int64

	checkedEnd    mark       // the end of the checked batches
	nextCheckEnd  int64      // the check of the next batch needs the bytes up to this position
	transactional bool       // a batch that this checker has seen belongs to a transaction
	txns          txnTracker // finds the aborted transactions among the checked batches
}

// newChecker returns the checker for one download. It continues after the checked batches of r.
func (r *run) newChecker() checker {
	return checker{
		segment:       r.segment,
		minOffset:     r.minOffset,
		indexPosition: r.layout.indexPosition,
		checkedEnd:    r.checkedEnd(),
		nextCheckEnd:  r.nextCheckEnd,
		txns:          r.txns,
	}
}

// saveTo stores in r what the checker has learnt besides the marks. The caller holds the cache's lock.
func (c *checker) saveTo(r *run) {
	r.nextCheckEnd = c.nextCheckEnd
	r.transactional = r.transactional || c.transactional
	// Hand over the aborted transactions, up to a limit. They are compared with the transaction index later.
	room := maxTracked - len(r.seenAborts)
	r.seenAborts = append(r.seenAborts, c.txns.aborts[:min(len(c.txns.aborts), room)]...)
	c.txns.aborts = nil
}

// advance checks the new batches in b, which has the bytes up to the position downloadedEnd. It appends to marks: one mark after
// about every markInterval bytes, and one at the end of the valid batches. It returns marks even with an error.
func (c *checker) advance(b *buffer, downloadedEnd int64, marks []mark) (_ []mark, err error) {
	lastMark := c.checkedEnd
	for c.checkedEnd.position < downloadedEnd {
		var ok bool
		ok, err = c.next(b, downloadedEnd)
		if !ok {
			break
		}
		if c.checkedEnd.position-lastMark.position >= markInterval {
			marks = append(marks, c.checkedEnd)
			lastMark = c.checkedEnd
		}
	}
	if c.checkedEnd != lastMark {
		marks = append(marks, c.checkedEnd)
	}
	if err != nil {
		err = damagedBatch(c.checkedEnd.position, err)
	}
	return marks, err
}

func damagedBatch(position int64, err error) error {
	return fmt.Errorf("%w: the batch at position %d: %v", objects.ErrDamaged, position, err)
}

// next checks one batch. ok is false after an error, or if it needs more bytes.
func (c *checker) next(b *buffer, downloadedEnd int64) (ok bool, err error) {
	start, size := c.checkedEnd.position, int64(c.segment.Size)
	headerBytes := b.headerBytes(start, downloadedEnd)
	h, complete, err := commitlog.ParseBatchHeader(headerBytes)
	if err != nil {
		return false, err
	}
	end := start + h.Size
	// A hole in the offsets before this batch is normal after compaction. But it can also mean that damage has raised the base offset,
	// so that the batch overlaps the following one. To check that, the first LogOverhead bytes of the following batch are needed too.
	afterHole := h.Base > c.checkedEnd.offset && end < size
	switch {
	case !complete: // the header itself is not downloaded yet
		c.nextCheckEnd = downloadedEnd + 1
	case afterHole:
		c.nextCheckEnd = end + record.LogOverhead
	default:
		c.nextCheckEnd = end
	}
	if c.nextCheckEnd > size {
		return false, errors.New("it ends after the segment")
	}
	if c.nextCheckEnd > downloadedEnd {
		return false, nil
	}
	if err := verifyChecksum(b, headerBytes, start, end); err != nil {
		return false, err
	}
	if err := c.checkHeader(h); err != nil {
		return false, err
	}
	if afterHole && record.Batch(b.headerBytes(end, downloadedEnd)).BaseOffset() <= h.Last {
		return false, fmt.Errorf("its offsets %d to %d are not below those of the next batch", h.Base, h.Last)
	}
	isServed := h.Last >= c.minOffset
	if isServed && h.Magic >= 2 && record.Batch(headerBytes).IsTransactional() { // older formats have no transactions
		c.transactional = true
		// The tracker needs the whole batch only if it is a transaction marker. Of other batches it needs just the header.
		c.txns.add(b.joined(start, min(end, start+maxMarkerBytes)))
	}
	c.checkedEnd = c.checkedEnd.after(h)
	return true, nil
}

// verifyChecksum checks the batch between the positions start and end.
func verifyChecksum(b *buffer, headerBytes []byte, start, end int64) error {
	sum, checksumStart := record.NewChecksum(headerBytes)
	for at := start + int64(checksumStart); at < end; { // b consists of pages, so the batch comes in pieces
		n, _ := sum.Write(b.piece(at, end))
		at += int64(n)
	}
	return sum.Check()
}

// checkHeader checks the offsets and the leader epoch of the next batch.
func (c *checker) checkHeader(h commitlog.BatchHeader) error {
	isIndexedBatch := c.indexPosition > 0 && c.checkedEnd.position == c.indexPosition
	switch {
	case h.Base < c.checkedEnd.offset || h.Last > c.segment.End:
		return fmt.Errorf("its offsets %d to %d are not between %d and %d", h.Base, h.Last, c.checkedEnd.offset, c.segment.End)
	case h.Last < c.minOffset: // it is not served, and may be below the log start offset, where the metadata has no epochs
		return nil
	case isIndexedBatch: // this batch reaches minOffset, although the index has placed it below
		return fmt.Errorf("it reaches offset %d, but the index says that it is below %d", h.Last, c.minOffset)
	}
	if epoch := epochAt(c.segment, h.Last); h.Epoch != epoch && h.Epoch != record.NoLeaderEpoch {
		return fmt.Errorf("its leader epoch is %d instead of %d", h.Epoch, epoch)
	}
	return nil
}

// epochAt returns the leader epoch of an offset in a segment, or −1.
func epochAt(s *remote.Segment, offset int64) int32 {
	epoch, _ := remote.Lineage{Epochs: s.Epochs, End: s.End + 1}.EpochAt(offset)
	return epoch
}

// checkLength verifies the length field of a huge batch by computing its checksum, without keeping its bytes in memory.
// A damaged length thus cannot make the cache reserve a huge amount of memory.
//
// An earlier download has shown the batch's header. r is a second download of n bytes from the start of the batch. n is the batch's
// size in that header, plus record.LogOverhead if the batch follows a hole (see checker.next). position is only for error messages.
func checkLength(r io.Reader, position, n int64) error {
	head := make([]byte, record.HeaderSize)
	if _, err := io.ReadFull(r, head); err != nil {
		return err
	}
	size := int64(record.Batch(head).Size())
	if size != n && size != n-record.LogOverhead {
		return damagedBatch(position, errors.New("its length differs between two downloads"))
	}
	sum, checksumStart := record.NewChecksum(head)
	checksummed := io.MultiReader(bytes.NewReader(head[checksumStart:]), r)
	if _, err := io.CopyN(&sum, checksummed, size-int64(checksumStart)); err != nil {
		return err
	}
	if err := sum.Check(); err != nil {
		return damagedBatch(position, err)
	}
	return nil
}
