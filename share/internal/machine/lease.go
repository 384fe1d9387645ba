package machine

import (
	"time"

	"github.com/gracchus-mq/gracchus/share/state"
)

// leaseDuration is how long a leader delivers records after the share coordinator has accepted its epochs.
// A leader that was paused or cut off may have a successor, whose members have finished these records.
const leaseDuration = time.Second

// ShortWait is how long a share coordinator that does not respond holds up topics of a lower priority.
const ShortWait = time.Second

// lease says whether the leader may deliver records. Each successful request to the share coordinator
// renews it.
type lease struct {
	until        time.Duration
	began, ended time.Duration // of the last successful request

	checks      int           // in flight
	pausedUntil time.Duration // 0 unless the check of a fetch has failed

	asking       bool          // a load or a check has begun, and no request has succeeded since
	waitingSince time.Duration // the first of these loads and checks, or else the last success
}

// ask notes the start of a load or a check.
func (l *lease) ask(now time.Duration) {
	if !l.asking {
		l.asking = true
		l.waitingSince = now
	}
}

// renew counts from the time at which a request began, because its response may be old after a pause of
// this broker. If the request before it was slow, too, then the coordinator is slow. That time is added,
// or such a queue would never deliver.
func (l *lease) renew(began, now time.Duration) {
	usual := time.Duration(0)
	if began >= l.ended {
		usual = min(now-began, l.ended-l.began)
	}
	l.until = max(l.until, began+usual+leaseDuration)
	l.began = began
	l.ended = now
	l.asking = false
	l.waitingSince = now
}

// suspended reports whether deliveries wait for a check, or for the pause after one.
func (l *lease) suspended() bool { return l.checks > 0 || l.pausedUntil != 0 }

// AwaitsCoordinator reports whether deliveries wait for a load or a check, and have done so for less than ShortWait.
func (m *Machine[F, A]) AwaitsCoordinator(now time.Duration) bool {
	underWay := m.closed == nil && (m.queue == nil || m.lease.checks > 0)
	return underWay && now-m.lease.waitingSince < ShortWait
}

// Check asks the share coordinator whether the queue is still the stored one. No records are acquired
// meanwhile. A session that adds the partition needs it, because the offsets of a group can be reset while
// it has no members.
func (m *Machine[F, A]) Check(in Input) {
	if m.queue != nil {
		m.startCheck(in.Now, false)
	}
}

func (m *Machine[F, A]) startCheck(now time.Duration, forFetch bool) {
	m.lease.checks++
	m.lease.ask(now)
	m.request(Check, now).Token.forFetch = forFetch
}

// CheckDone ends a check.
func (m *Machine[F, A]) CheckDone(t Token[A], err error, in Input) {
	m.lease.checks--
	switch {
	case err == nil:
		m.lease.renew(t.Start, in.Now)
	case state.Stale(err):
		if m.isCurrent(t.generation) {
			m.Reload(in)
		}
	case t.forFetch: // the fetch would ask again at once
		m.lease.pausedUntil = in.Now + RetryPause
		m.tickAt(m.lease.pausedUntil)
		return
	}
	m.resumeMinBytes()
	m.Step(in)
}

// endPause ends the pause after a failed check, or asks for a tick at its end.
func (m *Machine[F, A]) endPause(now time.Duration) {
	switch {
	case m.lease.pausedUntil == 0:
	case now < m.lease.pausedUntil:
		m.tickAt(m.lease.pausedUntil)
	default:
		m.lease.pausedUntil = 0
		m.resumeMinBytes()
	}
}
