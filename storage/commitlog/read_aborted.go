package commitlog

// This file finds the aborted transactions that a read_committed consumer gets with its records.

// AbortedTransactions returns the aborted transactions that overlap the offsets [from, upTo), in the order of their markers. The error
// wraps ErrRemote if the offset from is in remote storage by now, because some markers may be there, too.
func (rd *Reader) AbortedTransactions(from, upTo int64) ([]AbortedTxn, error) {
	var txns []AbortedTxn
	err := rd.segments.retryIfReplaced(func(list []*segment) error {
		txns = txns[:0]
		for _, s := range segmentsFrom(list, from) {
			var done bool
			var err error
			txns, done, err = s.indexes().txns.collect(txns, from, upTo)
			if err != nil || done {
				return err
			}
		}
		return nil
	})
	if rd.offsets.isRemote(from) {
		return nil, rd.remoteError(from)
	}
	if err != nil {
		return nil, rd.status.storageError("reading aborted transactions", err)
	}
	return txns, nil
}

// collect appends the transactions that overlap [from, upper) to dst. done means that no later
// segment has such a transaction.
func (x *txnIndex) collect(dst []AbortedTxn, from, upper int64) (_ []AbortedTxn, done bool, err error) {
	err = x.each(func(_ int, t AbortedTxn) bool {
		if t.LastOffset >= from && t.FirstOffset < upper {
			dst = append(dst, t)
		}
		// All transactions that began below LastStableOffset had ended by this marker. So if LastStableOffset has reached upper,
		// no later entry can begin below upper.
		done = t.LastStableOffset >= upper
		return !done
	})
	return dst, done, err
}

// UpperBound returns an offset that is a little above the last record of the range. A
// transaction that begins there or later does not affect the range, so the result can limit AbortedTransactions.
// It is the offset of the first index entry after the range, or else the end of the segment.
func (rd *Reader) UpperBound(r Range) int64 {
	end := rd.offsets.end.Load()
	if r.segment == nil { // the range is empty, or in remote storage
		return end
	}
	if offset, ok, err := r.segment.indexes().offsets.offsetAtOrAfter(r.Pos + int64(r.Len)); err == nil && ok {
		return offset
	}
	return rd.segments.nextBase(r.segment, end)
}
