package commitlog

// This file decides how many bytes of a segment's file a read returns.

// largeBatch is the batch size from which it is worth avoiding an incomplete batch at the end
// of a response. The client would drop that part, and fetch the batch again. Kafka always sends the part.
const largeBatch = 32 << 10

// openRange returns a range of at most limit bytes that begins with firstBatch. available is the size of all batches from there on
// that the reader may see. The range is empty if the first batch does not fit.
func (s *segment) openRange(firstBatch batchLocation, limit, available int64) (Range, error) {
	length := min(limit, available)
	if length < firstBatch.size {
		return Range{}, nil // an incomplete batch is useless
	}
	mayEndInBatch := length < available
	if mayEndInBatch && firstBatch.size >= largeBatch {
		var err error
		if length, err = s.withoutPartialBatch(firstBatch, length); err != nil {
			return Range{}, err
		}
	}
	file, err := s.file.acquire()
	if err != nil {
		return Range{}, err
	}
	return Range{
		File:           file,
		Pos:            firstBatch.position,
		Len:            int(length),
		BaseOffset:     firstBatch.base,
		segment:        s,
		firstBatchSize: firstBatch.size,
	}, nil
}

// withoutPartialBatch shortens a range that ends inside a batch, and returns the new length. The range begins with firstBatch.
//
// It does not read all headers. It looks at a single batch, the "candidate": the last one in the range that has an entry in the
// offset index, or else the second batch. Large batches normally all have an entry, so the candidate is the range's last batch.
// If it reaches past the range, the range ends before it. Otherwise the length stays.
func (s *segment) withoutPartialBatch(firstBatch batchLocation, length int64) (int64, error) {
	endPosition := firstBatch.position + length
	generation := s.rangeEnds.currentGeneration() // lets the cache notice a truncation during this call
	lastIndexedPosition, err := s.indexes().offsets.positionAtOrBefore(endPosition)
	if err != nil {
		return 0, err
	}
	secondBatchPosition := firstBatch.position + firstBatch.size // the first batch is known to be complete
	candidatePosition := max(lastIndexedPosition, secondBatchPosition)
	if candidatePosition >= endPosition { // the range ends between two batches
		return length, nil
	}
	h, found, err := s.headerAtPosition(candidatePosition, s.size.Load())
	if err != nil {
		return length, err
	}
	if !found || h.position+h.size <= endPosition { // there is no candidate, or it is complete
		return length, nil
	}
	s.rangeEnds.add(generation, h.location()) // the client's next read begins at this batch, so cache its location
	return candidatePosition - firstBatch.position, nil
}
