package queue

// When a record is finished, this file gives the next one of its key a span.
//
// That happens only once the share coordinator has stored the finished state. Otherwise a new leader could deliver the finished record
// again, after the next one.

// unblockNextOfKeys is the first step of normalize. It removes the records whose final state is stored from the key index. The next
// record of each of their keys gets a span.
func (q *Queue) unblockNextOfKeys(rules *Rules) {
	for i := range q.spans {
		if s := &q.spans[i]; s.phase.final() && s.isStored() {
			q.Keys().finishKeys(s.first, s.last, rules)
		}
	}
	q.addUnblocked(rules)
	q.order.index.dropDoneIfMany()
}

// finishKeys removes records from the key index. It puts the next record of each of their keys into q.unblocked, where the record
// stays until addUnblocked runs as part of normalize.
func (k Keys) finishKeys(first, last int64, rules *Rules) {
	q := k.q
	q.order.index.finish(first, last, func(r *keyedRecord) {
		u := unfinishedRange{Range: Range{r.offset, r.offset}, deliveryCount: r.deliveryCount}
		if wait := rules.Wait(r.deliveryCount); wait > 0 { // the back-off of a record that was delivered before
			u.due = q.now + wait
		}
		q.unblocked = append(q.unblocked, u)
	})
}

// addUnblocked turns the records in q.unblocked into spans, and puts these into q.added, which q.normalize merges into q.spans.
// If there are too many spans, the records go to the backlog.
func (q *Queue) addUnblocked(rules *Rules) {
	for i := range q.unblocked {
		u := &q.unblocked[i]
		s := u.span(u.First, u.Last)
		if len(q.spans)+len(q.added) >= maxSpans {
			q.moveToBacklog(&s, rules)
		} else {
			q.added = append(q.added, s)
		}
	}
	q.unblocked = emptied(q.unblocked)
}
