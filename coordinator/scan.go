package coordinator

import (
	"fmt"
	"time"
)

// Scan is a step that the runtime takes with every state machine at an interval, to find
// what has expired.
type Scan[M StateMachine[A], A any] struct {
	Interval time.Duration
	// Step returns how many things have expired.
	Step func(m M, now time.Time, fx *Effects[A]) int
	// Done is called after each scan with the sum of what Step returned.
	Done func(expired int)
}

// Each takes a step with every state machine, and returns the sum of what they return.
func (r *Runtime[M, A]) Each(step func(m M, now time.Time, fx *Effects[A]) int) (sum int) {
	for e := range r.Entries() {
		e.step(func(m M, now time.Time, fx *Effects[A]) { sum += step(m, now, fx) })
	}
	return sum
}

// logSuppressed logs how many lines were left out since the last call, because there were
// too many.
func (r *Runtime[M, A]) logSuppressed(time.Time) {
	if r.cfg.LogSuppressed != nil {
		r.cfg.LogSuppressed()
	}
	if n := r.appendFailures.Suppressed(); n > 0 {
		r.logger.Warn(fmt.Sprintf("more batches of %s were not written", r.cfg.Topic), "batches", n)
	}
	if n := r.limit.refusals.Suppressed(); n > 0 {
		r.logger.Warn(fmt.Sprintf("refused more requests because the %s use all the memory that is allowed for them", r.cfg.Keys), "requests", n)
	}
}
