package queue

import "time"

// timeLock turns a session lock into one that expires. A client forgets a record whose acknowledgement has failed.
// With a session lock, no worker would get that record for as long as this one lives.
func (s *span) timeLock(rules *Rules, now time.Duration) {
	if rules.SessionLock && !s.timed {
		s.timed = true
		s.due = now + rules.LockDuration
	}
}

// timeRefused applies timeLock to the records that a refused request would have finished or released.
func (q *Queue) timeRefused(h Holder, acks []Ack, rules *Rules, now time.Duration) {
	if !rules.SessionLock {
		return
	}
	for _, a := range acks {
		for i := q.search(a.First); i < len(q.spans) && q.spans[i].first <= a.Last; i++ {
			if !q.spans[i].isLockedBy(h) {
				continue
			}
			i = q.split(max(a.First, q.spans[i].first))
			part := a
			part.Last = min(a.Last, q.spans[i].last)
			ackType, last := part.run(q.spans[i].first)
			q.split(last + 1)
			if ackType != Renew {
				q.spans[i].timeLock(rules, now)
			}
		}
	}
	q.normalize(rules)
}
