package relay

import "sync/atomic"

// refusals remembers when the broker last refused a producer's records because the memory for relay topics was used up. It is
// safe for concurrent use.
type refusals struct {
	lastMS   atomic.Int64 // the time of the last refusal
	loggedMS atomic.Int64 // the time of the last refusal that was logged
}

// note records a refusal, and reports whether to log it. It allows one line a minute.
func (r *refusals) note(nowMS int64) bool {
	r.lastMS.Store(nowMS)
	logged := r.loggedMS.Load()
	if isRecent(logged, nowMS) {
		return false
	}
	return r.loggedMS.CompareAndSwap(logged, nowMS)
}

// recent reports whether there was a refusal in the last minute.
func (r *refusals) recent(nowMS int64) bool { return isRecent(r.lastMS.Load(), nowMS) }

// isRecent reports whether ms is less than a minute (repeatAfterMS) away from nowMS. After the clock was set back, ms can lie far
// in the future, and must not count as recent for all that time.
func isRecent(ms, nowMS int64) bool { return ms > nowMS-repeatAfterMS && ms < nowMS+repeatAfterMS }
