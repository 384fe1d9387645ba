package queue

// An ordered queue must know a record's key before it delivers the record. The caller asks NextKeyOffset where to read keys in the
// log, and passes them to AddKeys. For the keys a, b, a, all three records go into the key index. The first two also get a span.
// The third is blocked, and has no span yet.
//
// The stored state has no keys. So after a load, the queue first needs the keys of its unfinished records (order.awaitingKeys), and
// only then those of new records, from q.end on.
//
// A batch that cannot be decoded is "unreadable". It may have any key, so it waits until all earlier records in the index are done,
// and all later records wait for it. During both waits, order.stoppedByUnreadable is true, and the queue takes no keys.

const (
	// KeysPerRead is about the number of offsets that one call of AddKeys should get.
	KeysPerRead = 1024
	// unknownKey is the hash that all records of an unreadable batch get, so that they count as one key. 0 would mean "no key".
	unknownKey = 1
)

// KeyRun has the keys of consecutive offsets.
type KeyRun struct {
	Range
	// Hashes has the hash of each offset's key, or 0 for a record without a key. It may be nil if no record has a key.
	Hashes []uint64
	// Skip means that the offsets have nothing to deliver, for example because they are transaction markers.
	Skip bool
	// Unreadable means that the batch cannot be decoded. Its records are delivered one at a time.
	Unreadable bool
}

// NextKeyOffset returns the offset from which the caller should read the next keys. ok is false if that offset is not below upTo, if the
// queue cannot take keys now, or if it is not ordered.
func (k Keys) NextKeyOffset(upTo int64) (offset int64, ok bool) {
	q := k.q
	o := q.order
	if o == nil {
		return 0, false
	}
	isFull := len(q.spans) >= maxSpans || len(o.index.records) >= maxIndexRecords
	if isFull || o.stoppedByUnreadable() {
		return 0, false
	}
	if len(o.awaitingKeys) > 0 {
		return o.awaitingKeys[0].First, o.awaitingKeys[0].First < upTo
	}
	return q.end, q.end < upTo
}

// AddKeys adds keys from the offset of NextKeyOffset on. The runs must be sorted, and must leave out no offset. The queue
// ignores the keys that it already knows. It may also stop before the last run.
func (k Keys) AddKeys(runs []KeyRun, rules *Rules) {
	q := k.q
	o := q.order
	// One call does not go on from loaded records to new ones. For those, NextKeyOffset must first check that the state may grow.
	beganWithLoaded := len(o.awaitingKeys) > 0
	for _, run := range runs {
		hasFinishedLoaded := beganWithLoaded && len(o.awaitingKeys) == 0
		if hasFinishedLoaded || o.stoppedByUnreadable() {
			break
		}
		if goOn := k.addRun(run); !goOn {
			break
		}
	}
	q.normalize(rules)
}

// addRun adds the keys of a run that the queue does not know yet. It returns false if it has to refuse the run.
func (k Keys) addRun(run KeyRun) (goOn bool) {
	q := k.q
	o := q.order
	next := q.end // the first offset without a known key
	if len(o.awaitingKeys) > 0 {
		next = o.awaitingKeys[0].First
	}
	if run.Last < next {
		return true
	}
	o.atUnreadableBatch = run.Unreadable // also if the run is refused, so that NextKeyOffset does not ask for it during its wait
	waitsForEarlier := run.Unreadable && o.index.unfinishedCount > 0
	leavesGap := run.First > next
	if waitsForEarlier || leavesGap {
		return false
	}
	if run.Unreadable { // each of its offsets gets an entry in the index, so limit how many one call adds
		run.Last = min(run.Last, next+KeysPerRead-1)
	}
	if len(o.awaitingKeys) > 0 {
		o.takeAwaitingKeys(run.Last+1, func(u *unfinishedRange, first, last int64) { k.addRecords(&run, u, first, last) })
	} else {
		neverDelivered := &unfinishedRange{} // the delivery state of new records
		k.addRecords(&run, neverDelivered, q.end, run.Last)
		q.end = run.Last + 1
	}
	return true
}

// addRecords adds the records from first to last of a run. u has their stored state. The records that are not blocked get spans.
func (k Keys) addRecords(run *KeyRun, u *unfinishedRange, first, last int64) {
	q := k.q
	if run.Skip && !u.needsDeadLetters() { // there is nothing to deliver or to write, so the offsets are finished at once
		s := u.span(first, last)
		s.finish(archived)
		q.spans = append(q.spans, s)
		return
	}
	if run.Hashes == nil && !run.Unreadable { // no record has a key, so none is blocked
		q.spans = append(q.spans, u.span(first, last))
		return
	}
	spanStart := first // the records from here to the current offset form the next span
	for offset := first; offset <= last; offset++ {
		isBlocked := q.order.addKey(offset, run.hashAt(offset), u)
		if !isBlocked {
			continue
		}
		// A blocked record has no span, so the span ends before it.
		if spanStart < offset {
			q.spans = append(q.spans, u.span(spanStart, offset-1))
		}
		spanStart = offset + 1
	}
	if spanStart <= last {
		q.spans = append(q.spans, u.span(spanStart, last))
	}
}

func (run *KeyRun) hashAt(offset int64) uint64 {
	if run.Unreadable {
		return unknownKey
	}
	return run.Hashes[offset-run.First]
}

// addKey adds a record to the key index, and reports whether it must wait for an earlier one. u has the record's stored state.
func (o *order) addKey(offset int64, hash uint64, u *unfinishedRange) (isBlocked bool) {
	if hash == 0 {
		return false
	}
	followsEarlier := o.index.add(keyedRecord{offset: offset, hash: hash, deliveryCount: u.deliveryCount})
	if followsEarlier && u.needsDeadLetters() {
		// Only the record's dead letter is left to write, and that need not wait. The mark makes the index stop counting it as blocked.
		o.index.markEndedEarly(o.index.lastAdded())
		return false
	}
	return followsEarlier
}
