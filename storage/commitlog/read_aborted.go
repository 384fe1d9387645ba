package commitlog

import "errors"

// AbortedTransactions returns the aborted transactions that overlap the offsets [from, upTo), in the order of their markers. The error
// wraps ErrRemote if the offset from is in remote storage by now, because some markers may be there, too.
func (rd *Reader) AbortedTransactions(from, upTo int64) ([]AbortedTxn, error) {
	var txns []AbortedTxn
	err := rd.segments.retryIfReplaced(func(list []*segment) error {
		txns = txns[:0]
		err := rd.eachAborted(list, from, upTo, func(_ *segment, t AbortedTxn) *damage {
			txns = append(txns, t)
			return nil
		})
		if err != nil {
			return err
		}
		return rd.verifyTxns(list, from, upTo, txns)
	})
	if rd.offsets.isRemote(from) {
		return nil, rd.remoteError(from)
	}
	if err != nil {
		return nil, rd.status.storageError("reading aborted transactions", err)
	}
	return txns, nil
}

// eachAborted calls visit for the transactions that overlap [from, upTo), with the segment whose index lists them. It reports the
// damage that visit returns, or that the indexes have.
func (rd *Reader) eachAborted(list []*segment, from, upTo int64, visit func(*segment, AbortedTxn) *damage) error {
	generation := rd.awaitTruncation()
	for _, s := range segmentsFrom(list, from) {
		var found *damage
		done := false
		err := s.indexes().txns.each(func(_ int, t AbortedTxn) bool {
			if t.LastOffset >= from && t.FirstOffset < upTo {
				found = visit(s, t)
			}
			// All transactions that began below LastStableOffset had ended by this marker. So if LastStableOffset has reached upTo,
			// no later entry can begin below upTo.
			done = t.LastOffset >= from && t.LastStableOffset >= upTo
			return !done && found == nil
		})
		if errors.Is(err, errTxnIndex) {
			found = s.indexDamage(txnSuffix, "%v", err)
		}
		if found != nil {
			return (&view{core: rd.core, segment: s, generation: generation}).report(found)
		}
		if err != nil || done {
			return err
		}
	}
	return nil
}

// UpperBound returns an offset that is a little above the last record of the range. A
// transaction that begins there or later does not affect the range, so the result can limit AbortedTransactions.
// It is the offset of the first index entry after the range, or else the end of the segment.
func (rd *Reader) UpperBound(r Range) int64 {
	end := rd.offsets.end.Load()
	if r.segment == nil { // the range is empty, or in remote storage
		return end
	}
	if r.verifiedEnd > 0 { // the index may be damaged
		return r.verifiedEnd
	}
	if offset, ok, err := r.segment.indexes().offsets.offsetAtOrAfter(r.Pos + int64(r.Len)); err == nil && ok {
		return offset
	}
	return rd.segments.nextBase(r.segment, end)
}
