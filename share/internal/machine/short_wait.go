package machine

import "time"

// A share-partition delivers nothing while it awaits the share coordinator: for a load of its state, or for a check of its leadership.
// This file measures that wait, which matters to a group that has given its topics priorities.

// ShortWait is the longest time for which a waiting share-partition keeps a fetch from taking records of topics with a lower priority.
const ShortWait = time.Second

// waitClock knows when the wait for the share coordinator began: with the first load or check after the last successful request.
// So the retries of a failed request continue the same wait.
type waitClock struct {
	since    time.Duration
	hasBegun bool // a load or a check has begun since the last success
}

// requestBegan records the start of a load or a check.
func (c *waitClock) requestBegan(now time.Duration) {
	if !c.hasBegun {
		*c = waitClock{since: now, hasBegun: true}
	}
}

// requestSucceeded ends the wait. If another check is still in flight, the wait for it counts from now.
func (c *waitClock) requestSucceeded(now time.Duration) { *c = waitClock{since: now} }

// AwaitsCoordinator reports whether deliveries wait for a load or a check, and have done so for less than ShortWait.
func (m *Machine[F, A]) AwaitsCoordinator(now time.Duration) bool {
	if m.closeErr != nil {
		return false
	}
	isLoading := m.queue == nil
	return (isLoading || m.lease.checksInFlight > 0) && now-m.lease.wait.since < ShortWait
}
