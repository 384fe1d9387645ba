package share

// This file puts the batches from which a fetch takes records into the response. The reader's scanner keeps them as a list of
// parts. A part is a range of a log file, or has "trimmed" batches: copies in memory with only the taken records.
//
// An ordinary share group always gets whole batches. Only a job queue, a group with settings such as a small prefetch, gets trimmed ones.

// take takes the records r of the current batch for the fetch. It returns false if the response has no room for the batch.
func (rd *logReader) take(r Range, limits *acquireLimits) bool {
	sc := &rd.scanner
	if rd.isJobQueue && sc.bytesSkippedBeforeCurrent() >= minSavedBytes {
		sc.split() // a new part leaves the skipped batches out of the response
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

// keepCurrentIfTaken is called when the read leaves a batch. If a job queue has taken records from it, the response gets a trimmed
// batch, or else the whole one.
func (rd *logReader) keepCurrentIfTaken() {
	if len(rd.trim.takenFromCurrent) == 0 {
		return
	}
	sc := &rd.scanner
	data := takeBuffer()
	useTrimmed := rd.trimInto(data)
	if useTrimmed {
		// A trimmed batch is a part of its own, so split must end the last file range first. split returns false if the log has just
		// replaced or deleted the segment, and then the whole batch is sent.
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
