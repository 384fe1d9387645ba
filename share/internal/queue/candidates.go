package queue

// This file chooses the offsets that a fetch may acquire. The available records in q.spans come first. New records, from q.end on,
// come after them.
//
// A record that crashes its worker makes all records of its delivery fail. To single it out, deliveries shrink as failures add up:
//
//  1. A normal delivery has as many records as the fetch asks for.
//  2. Records that have failed often are "throttled". They are kept apart from others, and each delivery has half as many.
//  3. The last delivery has only one record.
//  4. If the worker then crashes while it also holds other records, the cause is still unclear. The record gets an extra delivery.

// Limits say what a fetch may acquire at most.
type Limits struct {
	MaxRecords int64
	UpTo       int64 // the end of what the group may read
	// NoLastDelivery leaves out the records that are due for their last delivery. The caller sets it if the fetch already has records,
	// or if the member still works on another last delivery.
	NoLastDelivery bool
	// Extra asks for an extra delivery, and for nothing else. No other fetch gets one.
	Extra bool
}

// Candidates has the offsets that a fetch may acquire. The log decides which of them have records.
type Candidates struct {
	Ranges     []Range // sorted; the last range may have far more than MaxRecords offsets
	MaxRecords int64   // limits the records of all ranges
	Exact      bool    // if false, a fetch may exceed MaxRecords up to the end of a batch
	// LastDelivery means that this is a last or an extra delivery, so the fetch gets only one record.
	LastDelivery bool
	// Withheld means that the Limits have ruled out a last or an extra delivery. The caller then shortens the wait of the fetch.
	Withheld bool
	// NeedsKeys is set only by an ordered queue. The caller must first read the keys from the offset KeysFrom on, and pass them
	// to AddKeys. Ranges is empty then.
	NeedsKeys bool
	KeysFrom  int64
}

// Acquirable returns the offsets that a fetch may acquire: first available records, and then new ones. It appends the
// ranges to scratch. Call Acquire next; no other fetch may acquire in between.
func (q *Queue) Acquirable(limits Limits, rules *Rules, scratch []Range) Candidates {
	q.refill(limits.MaxRecords, rules)
	extra, hasExtra := q.NextExtra(limits.UpTo, rules)
	result := Candidates{Ranges: scratch, MaxRecords: limits.MaxRecords}
	if limits.Extra {
		if !hasExtra {
			return result
		}
		return Candidates{Ranges: append(scratch, Range{extra, extra}), MaxRecords: 1, Exact: true, LastDelivery: true}
	}
	result.Withheld = hasExtra
	if q.Ordered() {
		return q.selectOrdered(result, limits, rules)
	}
	return q.selectUnordered(result, limits, rules)
}

// selectUnordered completes result for a queue without an order by key. Such a queue reserves a lock for each available record, so
// the group's limit of locks restricts only the new ones.
func (q *Queue) selectUnordered(result Candidates, limits Limits, rules *Rules) Candidates {
	selected, mayAddNew := q.selectAvailable(&result, limits, rules)
	if !mayAddNew {
		return result
	}
	if room := q.roomForNew(rules); room > 0 && q.end < limits.UpTo {
		result.Ranges = append(result.Ranges, Range{q.end, limits.UpTo - 1})
		result.MaxRecords = min(result.MaxRecords, selected+room)
	}
	return result
}

// selectOrdered completes result for an ordered queue. Such a queue reserves no locks, and offers new records only after their keys
// have been read.
func (q *Queue) selectOrdered(result Candidates, limits Limits, rules *Rules) Candidates {
	scratch := result.Ranges
	result.MaxRecords = min(result.MaxRecords, q.freeLocks(rules))
	selected, mayAddNew := q.selectAvailable(&result, limits, rules)
	if !mayAddNew {
		return result
	}
	from, canReadKeys := q.Keys().NextKeyOffset(limits.UpTo)
	// If very many records already wait for earlier ones with their keys, read more keys only for a fetch that would be empty.
	wantsKeys := selected == 0 || !q.order.hasReadFarAhead()
	if canReadKeys && wantsKeys { // the selected records stay available, so the caller's next call selects them again
		return Candidates{Ranges: scratch, NeedsKeys: true, KeysFrom: from, Withheld: result.Withheld}
	}
	return result
}

// selectAvailable adds available spans to result.Ranges. It returns the number of their offsets, and whether the fetch is allowed to
// add new records.
//
// The first selected span decides which others may join the fetch. After a normal span, only normal ones may. After a throttled span,
// only those with the same delivery count may, and no new records.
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
			result.throttle(s, rules) // lowers MaxRecords; for a last delivery, it lowers it to 1 and sets LastDelivery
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
		return q.Keys().NextKeyOffset(upTo) // the first offset whose key must still be read
	}
	return q.end, q.end < upTo && q.roomForNew(rules) > 0
}
