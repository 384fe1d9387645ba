package queue

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol/apierror"
	"github.com/gracchus-mq/gracchus/share/state"
)

// This file applies acknowledgements in two steps. Acknowledge marks the records with their next phase. applyAck changes the phase
// once a write has stored it at the share coordinator.

// Acknowledge marks the records that the session h acknowledges. The acknowledgements take effect when the next write has
// stored them. After an error, no record is marked. acks must have passed CheckAcks. If mustWrite is true, the response
// must wait for the next write.
//
// Errors wrap kerr.InvalidRecordState or InvalidRequest.
func (q *Queue) Acknowledge(h Holder, acks []Ack, rules *Rules, now time.Duration) (mustWrite bool, err error) {
	q.Expire(rules, now) // a lock that has expired by now must not pass the check below
	for _, a := range acks {
		if err := q.checkHeld(h, a, rules); err != nil {
			q.letRefusedLocksExpire(h, acks, rules, now)
			return false, err
		}
	}
	for _, a := range acks {
		if q.coversUnstoredStart(a.Range) {
			mustWrite = true
		}
		for first := max(a.First, q.start); first <= a.Last; {
			ackType, last := a.typeRun(first) // the offsets from first to last have the same type
			spans := q.spans.isolate(first, last)
			for i := range spans {
				spans[i].markAck(ackType, rules, now, &q.Counters)
			}
			mustWrite = mustWrite || ackType != Renew // locks are not stored, so a renewal needs no write
			first = last + 1
		}
	}
	q.write.hasPendingAck = q.write.hasPendingAck || mustWrite
	q.normalize(rules)
	return mustWrite, nil
}

// coversUnstoredStart reports whether r has offsets from q.storedStart to below q.start. These records are done and need no mark, but the
// share coordinator does not know that yet. So the response must wait for a write, or a new leader could deliver them again.
func (q *Queue) coversUnstoredStart(r Range) bool {
	return max(r.First, q.storedStart) <= min(r.Last, q.start-1)
}

// checkHeld returns an error unless h holds all offsets of a. It ignores the offsets below the start offset.
func (q *Queue) checkHeld(h Holder, a Ack, rules *Rules) error {
	for _, t := range a.Types {
		if t == Renew && !rules.Renew {
			return apierror.New(kerr.InvalidRecordState,
				"The group does not allow renewing locks. See its setting share.renew.acknowledge.enable.")
		}
	}
	// The loop below finds every offset that h does not hold. But one case has a different error code, and so is checked first: the
	// queue has unfinished records, and the range begins at or above the start offset and ends beyond them.
	hasUnfinished := q.start < q.end
	if hasUnfinished && a.First >= q.start && a.Last >= q.end {
		return apierror.New(kerr.InvalidRequest, "Offset %d is past the acquired records.", a.Last)
	}
	// The holder's spans must cover the offsets without a gap.
	offset := max(a.First, q.start)
	for i := q.spans.search(offset); offset <= a.Last; i++ {
		if i == len(q.spans) || q.spans[i].first > offset || !q.spans[i].isLockedBy(h) {
			return apierror.New(kerr.InvalidRecordState,
				"The member does not hold offset %d. It has not acquired the record, has acknowledged it before, or its lock has expired.", offset)
		}
		offset = q.spans[i].last + 1
	}
	return nil
}

// markAck marks a span with an acknowledgement. Only a renewal takes effect at once.
func (s *span) markAck(ackType byte, rules *Rules, now time.Duration, counters *Counters) {
	switch ackType {
	case Renew:
		s.due = now + rules.LockDuration
		s.isTimedSessionLock = false // the client still knows the record, so a session lock may be extended again
		counters.Renewed += s.len()
		return
	case Gap:
		s.phaseWhenStored = archived
	case Accept:
		s.phaseWhenStored = acknowledged
	case Reject:
		s.phaseWhenStored = archivePhase(rules) // archiving if a dead letter must be written first, or else archived
	case Release:
		s.phaseWhenStored = available
		if s.deliveryCount >= rules.DeliveryLimit {
			s.phaseWhenStored = archivePhase(rules)
		}
	}
	s.ackStage = ackPending
	s.ackType = ackType
	s.makeTimed(rules, now) // if the write fails, the client forgets the record, so its lock must be able to expire
}

// applyAck carries out an acknowledgement that is stored.
func (s *span) applyAck(rules *Rules, writeBegan time.Duration, counters *Counters) {
	switch s.ackType {
	case Accept:
		counters.Accepted += s.len()
	case Release:
		counters.Released += s.len()
	case Reject:
		counters.Rejected += s.len()
	}
	if s.phaseWhenStored == archived && s.ackType != Gap { // the record is given up without a dead letter
		counters.Discarded += s.len()
	}
	cause := s.causeAfterAck()
	s.spanState = spanState{phase: s.phaseWhenStored, deliveryCount: s.deliveryCount, deliverySize: s.deliverySize, cause: cause}
	if s.phase == available {
		s.retry(rules.Wait(s.deliveryCount), writeBegan) // the back-off before the next delivery counts from the start of the write
	}
}

// causeAfterAck returns why the acknowledgement of a span leads to a dead letter, or UnknownCause if it leads to none.
func (s *span) causeAfterAck() state.Cause {
	switch {
	case s.phaseWhenStored != archiving:
		return state.UnknownCause
	case s.ackType == Reject:
		return state.Rejected
	}
	return state.DeliveryLimit
}
