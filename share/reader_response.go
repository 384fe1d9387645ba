package share

// This file puts the batches from which a fetch takes records into the response. The reader's scanner keeps them as a list of
// parts. A part is a range of a log file, or has "trimmed" batches: copies in memory with only the taken records.
//
// A file range grows with each batch that is kept, and includes any skipped batches in between. batchScanner.split ends the range, so
// that the next batch begins a new part. A split fails if the log has just replaced or deleted the segment.
//
// Only a job queue gets trimmed batches.

// take takes the records r of the current batch for the fetch. It returns false if the response has no room for the batch.
func (rd *logReader) take(r Range, limits *acquireLimits) bool {
	sc := &rd.scanner
	if rd.isJobQueue && sc.bytesSkippedBeforeCurrent() >= minSavedBytes {
		_ = sc.split() // leaves the skipped batches out; after a failure they are sent too, and the client ignores them
	}
	hasTakenFromBatch := len(rd.trim.takenFromCurrent) > 0 || sc.isCurrentKept()
	if !hasTakenFromBatch && !rd.currentFits(limits) {
		return false
	}
	if rd.isJobQueue {
		// Trimming must know all taken records, so keepCurrentIfTaken keeps the batch later.
		rd.trim.takenFromCurrent = append(rd.trim.takenFromCurrent, r)
	} else {
		sc.keepCurrent()
	}
	rd.selected.recordCount += r.Len()
	return true
}

// currentFits reports whether the response has room for the scanner's current batch.
func (rd *logReader) currentFits(limits *acquireLimits) bool {
	bytes, files := rd.scanner.sizeWithCurrent()
	isFirstBatch := limits.responseIsEmpty && rd.selected.recordCount == 0 // the first batch may exceed the limit of bytes
	return (bytes <= limits.bytes || isFirstBatch) && files <= limits.files
}

// keepCurrentIfTaken is called when the read leaves a batch. It adds the batch to the response if a job queue has taken records from
// it. The batch is trimmed if that saves enough bytes, and is otherwise sent whole.
func (rd *logReader) keepCurrentIfTaken() {
	if len(rd.trim.takenFromCurrent) == 0 {
		return
	}
	sc := &rd.scanner
	data := takeBuffer()
	useTrimmed := rd.trimInto(data)
	if useTrimmed {
		// A trimmed batch cannot be part of a file range, so that range must end first.
		useTrimmed = sc.split()
	}
	if useTrimmed {
		rd.trim.bytesLeft -= len(*data)
		sc.kept.addData(data)
	} else {
		trimBuffers.Put(data)
		sc.keepCurrent()
	}
	rd.trim.takenFromCurrent = rd.trim.takenFromCurrent[:0]
}
