package share

import "sync"

// This file trims batches for job queues. A fetch of a job queue often takes only a few records of a large batch. The response
// then gets a new batch with just these records, in memory, instead of the whole batch from the file.
//
// A trimmed batch is sent only if it has at most 3/4 of the batch's size. How it is made depends on the share of taken records:
//
//	up to 1/8 ("few")       it is compressed if it would otherwise be too large
//	up to 1/2               it is not compressed
//	more than 1/2 ("most")  the batch is not trimmed

const (
	// minSavedBytes is the smallest number of bytes that is worth leaving out of a response.
	minSavedBytes = 8 << 10
	// A fetch takes "few" records of a batch if it takes at most 1/fewDivisor of them. With more records, recompressing them would cost
	// more than sending the whole batch.
	fewDivisor = 8
	// Trimmed batches stay in memory until the response is sent, so each partition of a response has a budget of bytes for them.
	firstPartitionTrimBudget = 1 << 20
	otherPartitionTrimBudget = 64 << 10
)

// trimmer is the state of a read for a job queue. Such a read decides how to send a batch only when it knows all the
// records that the fetch takes from it.
type trimmer struct {
	takenFromCurrent []Range // the offsets that the fetch takes from the scanner's current batch
	bytesLeft        int     // what is left of the partition's budget
	maxParts         int     // limits the parts (file ranges and trimmed batches) of a response, as each can keep a file open
}

// trimInto writes a copy of the current batch with only the taken records to data. It returns false if the whole batch
// should be sent.
func (rd *logReader) trimInto(data *[]byte) (ok bool) {
	sc := &rd.scanner
	takenCount := int64(0)
	for _, r := range rd.trim.takenFromCurrent {
		takenCount += r.Len()
	}
	takesFew := fewDivisor*takenCount <= sc.current.records
	if !rd.shouldTrim(takenCount, takesFew) {
		return false
	}
	decoded, _ := rd.decoder.decode(sc) // an error of the disk shows again when the whole batch is sent
	if decoded == nil {
		return false
	}
	records := takeBuffer()
	defer trimBuffers.Put(records)
	maxTrimmedBytes := sc.current.size * 3 / 4 // a larger trimmed batch is not worth sending
	maxUncompressedBytes := rd.trim.bytesLeft
	if !takesFew { // too many records to compress, so they must be small enough as they are
		maxUncompressedBytes = min(maxUncompressedBytes, maxTrimmedBytes)
	}
	for _, r := range rd.trim.takenFromCurrent {
		encoded := decoded.Encoded(r.First, r.Last)
		if len(*records)+len(encoded) > maxUncompressedBytes {
			return false
		}
		*records = append(*records, encoded...)
	}
	if len(*records) == 0 {
		return false
	}
	var err error
	compress := takesFew && len(*records) > maxTrimmedBytes
	*data, err = decoded.AppendTrimmed(*data, *records, compress)
	return err == nil && len(*data) <= maxTrimmedBytes
}

// shouldTrim reports whether trimming the current batch is worth a try, as far as its header shows.
func (rd *logReader) shouldTrim(takenCount int64, takesFew bool) bool {
	sc := &rd.scanner
	b := &sc.current
	takesMost := 2*takenCount > b.records
	if b.old || b.size < minSavedBytes || takesMost { // a message of format 0 or 1 cannot be trimmed
		return false
	}
	// Unless its limit is exact, a fetch may take maxExcess more records to finish a batch. It then usually takes the whole rest, so
	// the batch is not sent over and over. Decompressing it pays only if few records are taken, for example because the others are
	// locked.
	mayFinishBatch := rd.maxExcess > 0
	if b.compressed && mayFinishBatch && !takesFew {
		return false
	}
	// If the response already ends with a file range that is larger than this batch, trimming would save little of the whole.
	lastFileRangeBytes := sc.kept.to - sc.kept.from
	if lastFileRangeBytes > b.size {
		return false
	}
	parts := len(sc.kept.parts) + 1 // the parts that the response has with the trimmed batch
	if sc.kept.isGrowing() {        // the last file range is not in sc.kept.parts yet
		parts++
	}
	return parts <= rd.trim.maxParts
}

var trimBuffers = sync.Pool{New: func() any { return new([]byte) }}

func takeBuffer() *[]byte {
	b := trimBuffers.Get().(*[]byte)
	*b = (*b)[:0]
	return b
}
