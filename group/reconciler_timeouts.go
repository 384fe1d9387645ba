package group

import (
	"slices"
	"time"
)

// This file finds the members of a consumer group or streams group that have timed out. Members have no timers of their own. The
// group has one deadline, timeoutSearchAt, at which it searches all of them.

// searchPausePerMember × the number of members is the minimum time between two searches. Without it, a huge group whose members
// time out one after the other would search all the time.
const searchPausePerMember = 10 * time.Microsecond

// extendSession sets the end of a member's session, and schedules a tick for the member's next
// deadline.
func (r *reconciler[T, M]) extendSession(m M, until time.Time) {
	m.common().sessionDeadline = until
	at, _ := m.nextTimeout()
	r.timeoutSearchAt = earlier(r.timeoutSearchAt, at)
}

// lateMembers returns the members that have timed out, sorted by id, and the cause for each. The
// caller removes them.
func (r *reconciler[T, M]) lateMembers(now time.Time) (late []M, causes []cause) {
	if !deadlinePassed(r.timeoutSearchAt, now) {
		return nil, nil
	}
	r.timeoutSearchAt = time.Time{}
	for _, m := range r.members.byID {
		if at, _ := m.nextTimeout(); deadlinePassed(at, now) {
			late = append(late, m)
		} else {
			r.timeoutSearchAt = earlier(r.timeoutSearchAt, at)
		}
	}
	earliestSearch := now.Add(time.Duration(len(r.members.byID)) * searchPausePerMember)
	if isSetAndNotAfter(r.timeoutSearchAt, earliestSearch) { // the next search would come too soon
		r.timeoutSearchAt = earliestSearch
	}
	slices.SortFunc(late, r.members.compare)
	for _, m := range late {
		_, reason := m.nextTimeout()
		causes = append(causes, m.cause(reason, noClientReason))
	}
	return late, causes
}

// earlier returns the earlier of two deadlines. Zero means never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() {
		return b
	}
	if !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
