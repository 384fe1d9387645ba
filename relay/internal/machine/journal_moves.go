package machine

// A move lets an old segment be deleted, or saves decompressing a large batch when the record is read later.

const (
	// moveBatchBytes is the size of a batch of moves. It is small, because the whole batch is read when one of its records is due.
	moveBatchBytes = 2 << 10
	// Records that are due within togetherMS of each other share a larger batch, so that one read serves them all.
	togetherMS            = 30
	dueTogetherBatchBytes = 16 << 10
	// maxMoveAppendBytes limits the batches of moves that share one append.
	maxMoveAppendBytes = 256 << 10
)

// canMove reports whether a payload of this size fits into a control batch.
func (j *journal) canMove(size int32) bool { return int(size)+moveOverhead <= j.log.MaxBatchBytes() }

// appendAgain appends the messages, which are producers' records, to the log again. The callback gets the index and the new offset of
// each.
func (j *journal) appendAgain(messages []message, nowMS int64, moved func(i int, location int64)) error {
	for first := 0; first < len(messages); {
		count, bytes := fitting(messages[first:], min(maxMoveAppendBytes, j.log.MaxBatchBytes()))
		base, err := j.appendMoves(messages[first:first+count], bytes, nowMS)
		if err != nil {
			return err
		}
		for i := range count {
			moved(first+i, base+int64(i))
		}
		if err := j.saveIfFull(nowMS); err != nil { // the callback has changed the state
			return err
		}
		first += count
	}
	return nil
}

// fitting returns how many of the first messages fit into limit bytes as moves, but at least one.
// bytes is an upper bound of their size.
func fitting(messages []message, limit int) (count, bytes int) {
	for ; count < len(messages); count++ {
		size := int(messages[count].size()) + moveOverhead
		if bytes+size > limit && count > 0 {
			break
		}
		bytes += size
	}
	return count, bytes
}

// appendMoves appends messages as moves, in small batches, and returns the first offset. bytes is
// an upper bound of their total size.
func (j *journal) appendMoves(messages []message, bytes int, nowMS int64) (base int64, err error) {
	batches := newBuffer(bytes)
	first := 0 // the index of the first message in the current batch
	for i := range messages {
		j.addRecord(appendMove(j.value[:0], &messages[i]), nowMS)
		isLast := i+1 == len(messages)
		// End the batch after the last message, or if the next one would not fit.
		if isLast || j.builder.Size()+int(messages[i+1].size()) > batchBytesFor(&messages[first], &messages[i+1]) {
			if batches, err = j.endBatch(batches); err != nil {
				return 0, err
			}
			first = i + 1
		}
	}
	defer Recycle(batches)
	return j.appendToLog(batches, int64(len(messages)))
}

// batchBytesFor returns how large a batch of moves may become by taking the message next. first is the batch's first message.
func batchBytesFor(first, next *message) int {
	dueTogether := first.dueMS > 0 && first.dueMS <= next.dueMS && next.dueMS < first.dueMS+togetherMS
	if dueTogether {
		return dueTogetherBatchBytes
	}
	return moveBatchBytes
}
