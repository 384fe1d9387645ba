package queue

import (
	"time"

	"github.com/gracchus-mq/gracchus/share/state"
)

// This file ends acquisition locks without an acknowledgement: the lock expires, or its session ends. It also has the
// changes of phase that follow any delivery. The record is either retried, or gets no further delivery.
//
// normalize must follow each change of the spans: it merges them, and recomputes what is derived from them.

// Expire ends the acquisition locks and back-offs that are due.
func (q *Queue) Expire(rules *Rules, now time.Duration) {
	q.now = now
	if now < q.deadline {
		return
	}
	for i := range q.spans {
		s := &q.spans[i]
		if s.due > now {
			continue
		}
		// A span with an acknowledgement stays acquired until that is stored, and does not expire meanwhile.
		isLocked := s.phase == acquired && s.ackStage == noAck
		// A session lock expires only if it is timed (session_lock.go).
		lastsWithSession := rules.SessionLock && s.holder != 0 && !s.isTimedSessionLock
		switch {
		case s.phase == waiting:
			s.makeAvailable() // the back-off is over
		case isLocked && lastsWithSession:
			s.due = now + rules.LockDuration
		case isLocked:
			s.releaseLock(rules, now, &q.Counters)
		}
	}
	q.normalize(rules)
}

// releaseLock ends a lock without an acknowledgement, because it has expired or its session has ended. Only an expired
// lock causes a back-off.
func (s *span) releaseLock(rules *Rules, now time.Duration, counters *Counters) {
	var wait time.Duration
	cause := state.DeliveryLimit // what the dead letter gives as its cause, if there is no further delivery
	if s.holder != 0 {           // the holder is 0 only if its session has ended, so here the lock has expired
		counters.TimedOut += s.len()
		wait = rules.Wait(s.deliveryCount)
		cause = state.LockExpired
	}
	mayRetry := s.retriesAfterLostLock(rules)
	if mayRetry {
		s.retry(wait, now)
		s.dirty = true
		return
	}
	s.endDeliveries(cause, rules, counters)
}

// EndSession releases the records of a holder, without a back-off. A record whose acknowledgement is not stored yet is
// released only if that write fails.
func (q *Queue) EndSession(h Holder, rules *Rules, now time.Duration) {
	// Make the holder's locks due now, so that Expire releases them.
	for i := range q.spans {
		if s := &q.spans[i]; s.phase == acquired && s.holder == h {
			s.holder = 0
			s.due = now
		}
	}
	q.normalize(rules)
	q.Expire(rules, now)
}

// archivePhase returns the phase of a record that gets no further delivery: archiving if it needs a dead letter, and
// otherwise archived.
func archivePhase(rules *Rules) phase {
	if rules.DeadLetterTopic != "" {
		return archiving
	}
	return archived
}

// makeAvailable removes the lock or the back-off of a span.
func (s *span) makeAvailable() {
	s.phase = available
	s.holder = 0
	s.isTimedSessionLock = false
	s.exclusive = false
	s.acquiredAt = 0
	s.due = 0
}

// retry removes the lock of a span, and makes it available after a wait.
func (s *span) retry(wait, now time.Duration) {
	s.makeAvailable()
	if wait > 0 {
		s.phase = waiting
		s.due = now + wait
	}
}

// finish puts a span into a phase without further deliveries. The change takes effect at once, and is stored later.
func (s *span) finish(p phase) {
	s.spanState = spanState{phase: p, deliveryCount: s.deliveryCount, dirty: true}
}

// endDeliveries gives up the records of a span. They get dead letters, or are discarded if the group has no dead letter
// topic.
func (s *span) endDeliveries(cause state.Cause, rules *Rules, counters *Counters) {
	s.finish(archivePhase(rules))
	if s.phase == archived {
		counters.Discarded += s.len()
	} else {
		s.cause = cause
	}
}
