package queue

// FollowLogStart gives up the unfinished records that the log has deleted, and returns their number. A member can still
// acknowledge the records that it holds, and pending dead letters are still written.
func (q *Queue) FollowLogStart(logStart int64, rules *Rules) (lost int64) {
	if logStart <= q.start {
		return 0
	}
	lost = q.Gaps.Between(q.end, logStart) // the records that the queue has not reached yet
	if q.order != nil {
		lost += q.followLogStartInOrder(logStart)
	}
	q.backlog.dropBelow(logStart, func(e entry) {
		lost += int64(e.length)
		if q.order != nil {
			q.Keys().finishKeys(e.first, e.last(), rules) // lets the next record of each of their keys go ahead
		}
	})
	spans := q.spans.isolate(q.start, logStart-1)
	for i := range spans {
		if s := &spans[i]; s.phase == available || s.phase == waiting {
			s.finish(archived)
			lost += s.len()
		}
	}
	q.end = max(q.end, logStart)
	q.Counters.Lost += lost
	q.normalize(rules)
	return lost
}

// followLogStartInOrder gives up the deleted records that wait for an earlier one with their key, or whose keys are still unread after
// a load. It returns their number.
func (q *Queue) followLogStartInOrder(logStart int64) (lost int64) {
	lost = q.order.index.dropBlockedBelow(logStart)
	q.order.takeAwaitingKeys(logStart, func(u *unfinishedRange, first, last int64) {
		if !u.needsDeadLetters() {
			lost += last - first + 1
		} else { // they still get their dead letters; their keys are gone, so they block no other record
			q.spans = append(q.spans, u.span(first, last))
		}
	})
	return lost
}
