package share

// This file moves a logReader to the batch of the next offset that a fetch wants. A job queue often wants scattered offsets: for
// example 10, 14 and 31.

// seek makes the batch at or after offset the scanner's current batch. wanted is the number of records that the fetch still needs.
// ok is false if there is no such batch.
func (rd *logReader) seek(offset, wanted int64) (b batch, ok bool, err error) {
	if rd.isJobQueue {
		return rd.seekNear(offset, wanted)
	}
	return rd.scanner.seek(offset, wanted)
}

// seekNear is seek for scattered offsets. If only a few small batches lie before offset, it steps through them one by one. A
// search would cost more, and would begin another file range in the response.
func (rd *logReader) seekNear(offset, wanted int64) (b batch, ok bool, err error) {
	sc := &rd.scanner
	if offset > sc.current.last { // the fetch takes no more from the current batch, so that batch can go into the response
		rd.keepCurrentIfTaken()
	}
	skipFromPos := sc.current.endPos()                      // the byte position at which the skipped batches begin
	for sc.current.size > 0 && offset > sc.current.last+1 { // the size is 0 before the first seek
		if !sc.isNear(offset, skipFromPos) {
			break
		}
		// Step to the next batch. The skipped offsets count as wanted, so that the scanner reads far enough ahead.
		last := sc.current.last
		b, ok, err = sc.seek(last+1, wanted+offset-last)
		if err != nil || !ok {
			return b, ok, err
		}
	}
	return sc.seek(offset, wanted)
}

// isNear reports whether the scanner can step on towards offset, and will probably have skipped less than minSavedBytes from
// skipFromPos on. It assumes that all batches up to offset are like the current one.
func (sc *batchScanner) isNear(offset int64, skipFromPos int) bool {
	current := &sc.current
	offsetsPerBatch := current.offsets()
	batchesAhead := (offset - current.last - 1) / offsetsPerBatch
	batchesAhead = min(batchesAhead, minSavedBytes) // keeps the product below from overflowing; so many batches are far anyway
	skippedBytes := int64(current.endPos()-skipFromPos) + batchesAhead*int64(current.size)
	// Positions count from the start of openRange, which has the bytes that can be read without a search.
	hasNextBatch := current.endPos() < sc.openRange.Len
	return skippedBytes < minSavedBytes && hasNextBatch
}
