package coordinator

import (
	"fmt"
	"time"
)

// Scan is a periodic search for what has expired. Once per Interval, it calls Step on each state machine.
type Scan[M StateMachine[A], A any] struct {
	Interval time.Duration
	// Label, if set, limits the scan to the keys to which the runtime's Index gives this label. If it is
	// empty, all keys are scanned.
	Label string
	// Step runs with m locked, and returns how many things have expired in m. It adds to fx what the
	// runtime must then do, such as writes to the log.
	Step func(m M, now time.Time, fx *Effects[A]) int
	// Done is called after each scan with the sum of what Step returned.
	Done func(expired int)
}

func (r *Runtime[M, A]) scan(s Scan[M, A]) {
	entries := r.Entries()
	if s.Label != "" {
		entries = r.Labeled(s.Label)
	}
	expired := 0
	for e := range entries {
		e.step(func(m M, now time.Time, fx *Effects[A]) { expired += s.Step(m, now, fx) })
	}
	s.Done(expired)
}

// logSuppressed is another periodic task of the runtime. Frequent warnings are rate-limited, and
// logSuppressed logs how many of them were left out since its last call.
func (r *Runtime[M, A]) logSuppressed(time.Time) {
	if r.cfg.LogSuppressed != nil {
		r.cfg.LogSuppressed()
	}
	if n := r.appendFailures.Suppressed(); n > 0 {
		r.logger.Warn(fmt.Sprintf("more batches of %s were not written", r.cfg.Topic), "batches", n)
	}
	if n := r.limit.refusals.Suppressed(); n > 0 {
		r.logger.Warn(fmt.Sprintf("refused more requests because the %s use all the memory that is allowed for them", r.cfg.Keys),
			"requests", n)
	}
}
