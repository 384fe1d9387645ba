package machine

import (
	"time"

	"github.com/gracchus-mq/gracchus/share/state"
)

// leaseDuration is how long a leader delivers records after the share coordinator has accepted its epochs. A leader that was stalled or
// cut off may have been replaced by another, whose members have finished these records.
const leaseDuration = time.Second

// checkReason says why the leader sends a check.
type checkReason int8

const (
	forInformation checkReason = iota // to learn whether the loaded state is still valid, or whether the coordinator has free memory again
	leaseEnded                        // a fetch or the expiry of records needs a new lease
)

// lease says whether the leader may deliver records. Each successful request to the share coordinator renews it.
type lease struct {
	until                    time.Duration // the end of the lease
	lastBeganAt, lastEndedAt time.Duration // the start and the end of the last successful request

	checksInFlight int
	backoffUntil   time.Duration // after a check has failed to get a new lease, the time of the next attempt; otherwise 0
	wait           waitClock     // measures how long the leader has been waiting for the coordinator
}

// renew extends the lease after a successful request. The lease counts from the start of the request, because the
// response may be old if this broker was stalled.
//
// But if the coordinator always took longer than leaseDuration, each lease would be over before its response arrived, and nothing
// would be delivered. So renew adds the coordinator's usual response time. It takes the shorter one of the last two requests,
// so that a single stall of this broker does not raise it.
func (l *lease) renew(began, now time.Duration) {
	usual := time.Duration(0)
	if began >= l.lastEndedAt { // only if the two requests did not overlap, because one stall could have delayed both
		thisDuration := now - began
		previousDuration := l.lastEndedAt - l.lastBeganAt
		usual = min(thisDuration, previousDuration)
	}
	l.until = max(l.until, began+usual+leaseDuration)
	l.lastBeganAt = began
	l.lastEndedAt = now
	l.wait.requestSucceeded(now)
}

// suspended reports whether deliveries wait for a check, or for the end of the back-off after a failed check.
func (l *lease) suspended() bool { return l.checksInFlight > 0 || l.backoffUntil != 0 }

// Validate asks the share coordinator whether the loaded state is still valid. No records are acquired meanwhile. It is called when
// a share session adds the partition, because the group's offsets may have been reset while it had no members.
func (m *Machine[F, A]) Validate(in Input) {
	if m.queue != nil {
		m.startCheck(in.Now, forInformation)
	}
}

func (m *Machine[F, A]) startCheck(now time.Duration, reason checkReason) {
	m.lease.checksInFlight++
	m.lease.wait.requestBegan(now)
	m.request(OpCheck, now)
	m.effects.Request.Token.checkReason = reason
}

// CheckDone takes the result of a check. t comes from the check's request. If a check forInformation fails and the state is not
// known to be stale, the error is ignored: the lease just keeps its old end.
func (m *Machine[F, A]) CheckDone(t Token[A], err error, in Input) {
	m.lease.checksInFlight--
	switch {
	case err == nil:
		m.lease.renew(t.Start, in.Now)
	case state.Stale(err): // the loaded state is out of date
		if m.isCurrent(t.generation) { // no other load has begun since the check
			m.Reload(in)
		}
	case t.checkReason == leaseEnded: // without a back-off, the waiting fetch would start the next check at once
		m.lease.backoffUntil = in.Now + RetryPause
		m.effects.tickAt(m.lease.backoffUntil)
		return
	}
	// No fetch could acquire records during the check, so wake the waiting fetches. Step does that, except for the fetches that wait
	// until their minimum of bytes is available.
	m.retryMinBytesFetches()
	m.Step(in)
}

// endCheckBackoff ends the back-off after a failed check, or asks for a tick at its end.
func (m *Machine[F, A]) endCheckBackoff(now time.Duration) {
	switch {
	case m.lease.backoffUntil == 0:
	case now < m.lease.backoffUntil:
		m.effects.tickAt(m.lease.backoffUntil)
	default:
		m.lease.backoffUntil = 0
		m.retryMinBytesFetches()
	}
}
