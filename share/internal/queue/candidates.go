package queue

// This file chooses the offsets that a fetch may acquire. The available records in q.spans, the ranges of offsets with a delivery
// state, come first. New records, from q.end on, come after them.

// Limits say what a fetch may acquire at most.
type Limits struct {
	MaxRecords int64
	UpTo       int64 // the end of what the group may read
	// NoLastDelivery leaves out the records whose next delivery is the last one within the delivery limit. Such a record must be
	// delivered alone. The caller sets the flag if the fetch already has records, or the member holds a record in its last delivery.
	NoLastDelivery bool
	// A record gets an extra delivery, beyond the limit, if its worker has crashed while it also held other records (extra.go). Extra
	// asks for just one such record. Without Extra, they are left out. The caller sets it when the member holds no other record.
	Extra bool
}

// Candidates has the offsets that a fetch may acquire. The log decides which of them have records.
type Candidates struct {
	Ranges     []Range // sorted; the last range may have far more than MaxRecords offsets
	MaxRecords int64   // limits the records of all ranges
	Exact      bool    // if false, a fetch may exceed MaxRecords up to the end of a batch
	// LastDelivery means that the fetch gets only one record, for its last regular delivery or for its extra delivery.
	LastDelivery bool
	// Withheld means that an available record was left out, because it must be delivered alone. The caller then shortens the wait of
	// the fetch.
	Withheld bool
	// NeedsKeys is set only by a queue with an order by key. The caller must first read the keys from the offset KeysFrom
	// on, and pass them to AddKeys. Ranges is empty then.
	NeedsKeys bool
	KeysFrom  int64
}

// Acquirable returns the offsets that a fetch may acquire: first available records, and then new ones. It appends the
// ranges to scratch. Call Acquire next; no other fetch may acquire in between.
func (q *Queue) Acquirable(limits Limits, rules *Rules, scratch []Range) Candidates {
	q.refill(limits.MaxRecords, rules) // makes records available whose retry is due
	result := Candidates{Ranges: scratch, MaxRecords: limits.MaxRecords}
	extra, hasExtra := q.NextExtra(limits.UpTo, rules)
	if limits.Extra {
		if hasExtra {
			result = Candidates{Ranges: append(scratch, Range{extra, extra}), MaxRecords: 1, Exact: true, LastDelivery: true}
		}
		return result
	}
	result.Withheld = hasExtra
	// The number of locks is limited. A queue with an order by key checks that for all records. Other queues check it only for new
	// ones, because they reserve a lock for each available record.
	if q.Ordered() {
		result.MaxRecords = min(result.MaxRecords, q.freeLocks(rules))
	}
	selected, mayAddNew := q.selectAvailable(&result, limits, rules)
	if !mayAddNew {
		return result
	}
	if q.Ordered() { // the keys of new records must be read first
		from, canReadKeys := q.Keys().NextKeyOffset(limits.UpTo, rules)
		// If very many records already wait for earlier ones with their keys, read more keys only for a fetch that would be empty.
		wantsKeys := selected == 0 || !q.order.hasReadFarAhead()
		if canReadKeys && wantsKeys { // the selected records stay available, so the caller's next call selects them again
			return Candidates{Ranges: scratch, NeedsKeys: true, KeysFrom: from, Withheld: result.Withheld}
		}
		return result
	}
	if room := q.roomForNew(rules); room > 0 && q.end < limits.UpTo {
		result.Ranges = append(result.Ranges, Range{q.end, limits.UpTo - 1})
		result.MaxRecords = min(result.MaxRecords, selected+room)
	}
	return result
}

// selectAvailable adds available spans to result.Ranges. It returns the number of their offsets, and whether the fetch is allowed to
// add new records.
//
// Records that have failed often are "throttled": they get smaller deliveries, apart from other records. If the first selected span is
// throttled, the fetch gets a lower result.MaxRecords, and no new records.
func (q *Queue) selectAvailable(result *Candidates, limits Limits, rules *Rules) (selected int64, mayAddNew bool) {
	var throttled *span // the first selected span, if it is throttled
	for i := 0; i < len(q.spans) && q.countByPhase[available] > 0; i++ {
		s := &q.spans[i]
		if s.phase != available || isExtra(s.deliveryCount, rules) { // extra deliveries need Limits.Extra
			continue
		}
		if s.first >= limits.UpTo || selected >= result.MaxRecords {
			return selected, false
		}
		if limits.NoLastDelivery && nextDeliveryIsLast(s.deliveryCount, rules) {
			result.Withheld = true
			continue
		}
		if selected == 0 && s.isThrottled(rules) {
			throttled = s
			result.throttle(s, rules)
		}
		if !s.mayJoinFetch(throttled, rules) {
			return selected, false
		}
		r := Range{s.first, min(s.last, limits.UpTo-1)}
		result.Ranges = append(result.Ranges, r)
		selected += r.Len()
	}
	return selected, throttled == nil && selected < result.MaxRecords
}

// NextFetchOffset returns the first offset below upTo that a fetch may acquire.
func (q *Queue) NextFetchOffset(upTo int64, rules *Rules) (offset int64, ok bool) {
	q.refill(1, rules) // one record is enough to find the first offset

	if q.Ordered() && q.freeLocks(rules) <= 0 {
		return 0, false
	}
	if q.countByPhase[available] > 0 {
		for i := range q.spans {
			if s := &q.spans[i]; s.phase == available {
				return s.first, s.first < upTo
			}
		}
	}
	if q.Ordered() {
		return q.Keys().NextKeyOffset(upTo, rules) // the first offset whose key must still be read
	}
	return q.end, q.end < upTo && q.roomForNew(rules) > 0
}
