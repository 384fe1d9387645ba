package share

import "github.com/gracchus-mq/gracchus/storage/commitlog"

// sc.openRange is the range of a log file that a batchScanner has opened, and sc.current is the batch at which it stands. This file
// collects the batches that the response needs, as file ranges where possible. A range holds a reference to its file until it is
// released.

// keptBatches has the batches that a scan keeps for a response. Consecutive batches of a file form one Part. The last
// part grows while the scanner keeps further batches.
type keptBatches struct {
	parts []Part // the finished parts
	bytes int64  // the size of parts

	// from and to are the start and the end of the growing part in the open range of the scanner. Without such a part, both
	// are 0.
	from, to int
}

func (k *keptBatches) isGrowing() bool { return k.to > 0 }

// finishPart finishes the growing part. r is the scanner's open range or a copy of it. finishPart takes r over: it narrows r to the
// part, or releases r if there is no growing part.
func (k *keptBatches) finishPart(r commitlog.Range) {
	if !k.isGrowing() {
		r.Release()
		return
	}
	r.Pos += int64(k.from)
	r.Len = k.to - k.from
	k.parts = append(k.parts, Part{Range: r})
	k.bytes += int64(r.Len)
	k.from = 0
	k.to = 0
}

// addData keeps a batch that was rewritten in memory. data is a buffer from the pool trimBuffers. The caller must not use the buffer
// afterwards. The caller must have finished the growing part (see batchScanner.split), so that the parts stay in order.
func (k *keptBatches) addData(data *[]byte) {
	k.bytes += int64(len(*data))
	if n := len(k.parts); n > 0 && k.parts[n-1].Data != nil {
		k.parts[n-1].Data = append(k.parts[n-1].Data, *data...)
		trimBuffers.Put(data)
	} else {
		k.parts = append(k.parts, Part{Data: *data})
	}
}

// keepCurrent extends the growing part to the end of the current batch. The part then includes any batches that were skipped.
// That does no harm, because clients show only the records that they have acquired.
func (sc *batchScanner) keepCurrent() {
	if !sc.kept.isGrowing() {
		sc.kept.from = sc.current.pos
	}
	sc.kept.to = sc.current.endPos()
}

// isCurrentKept reports whether keepCurrent was called for the current batch.
func (sc *batchScanner) isCurrentKept() bool { return sc.kept.to == sc.current.endPos() }

// bytesSkippedBeforeCurrent returns the bytes from the end of the growing part to the current batch. Without a growing part, it
// counts from the start of the open range.
func (sc *batchScanner) bytesSkippedBeforeCurrent() int { return sc.current.pos - sc.kept.to }

// sizeWithCurrent returns how many bytes and parts the response would have after keepCurrent.
func (sc *batchScanner) sizeWithCurrent() (bytes int64, parts int) {
	from := sc.current.pos
	if sc.kept.isGrowing() {
		from = sc.kept.from
	}
	return sc.kept.bytes + int64(sc.current.endPos()-from), len(sc.kept.parts) + 1
}

// split finishes the growing part, so that the current batch can begin a new part. It fails if the log has just
// replaced or deleted the segment.
func (sc *batchScanner) split() (ok bool) {
	if !sc.kept.isGrowing() {
		return true
	}
	r, ok := sc.copyOpen()
	if ok {
		sc.kept.finishPart(r)
	}
	return ok
}

// copyOpen returns a copy of the open range, with its own reference to the file.
func (sc *batchScanner) copyOpen() (r commitlog.Range, ok bool) {
	if sc.openRange.IsRemote() {
		r = sc.openRange.CloneRemote()
	} else {
		// Only a read gives another reference to a local file. So read again at the current batch, just to get that reference; Pos and
		// Len are overwritten below. If the segment was replaced meanwhile, the read returns a different file, which is of no use here.
		var err error
		offset := sc.current.last                               // the read begins with the batch that contains this offset
		cursor := sc.openRange.Cursor(offset, sc.current.pos)   // saves the search for that batch
		r, err = sc.log.Reader.ReadAll(cursor, offset, sc.upTo) // upTo is the end of the scan
		if err != nil || r.File != sc.openRange.File {
			r.Release()
			return commitlog.Range{}, false
		}
	}
	r.Pos = sc.openRange.Pos
	r.Len = sc.openRange.Len
	return r, true
}
