package machine

import "slices"

// waiters are the fetches that wait for one share-partition. There are two kinds:
//
//   - A fetch that waits for any record is in fifo. Only one of these is woken at a time (Effects.WakeOne), so a single record wakes
//     a single consumer. That removes the fetch from fifo. It then tries to acquire records, and calls either Leave, or Await to
//     go to the back of fifo. Only after that can the next fetch be woken.
//   - A fetch that waits for MinBytes is in minBytes, and stays there until it calls Leave. After each append, all of these try
//     again (Effects.RetryAll).
type waiters[F comparable] struct {
	fifo     []F // the fetch that has waited longest is the first
	woken    F   // the fetch that was woken and has not called Await or Leave yet, or the zero value
	minBytes []F
}

func (w *waiters[F]) all() []F { return slices.Concat(w.fifo, w.minBytes) }

// clearWoken allows the next wake-up, if f is the fetch that was woken.
func (w *waiters[F]) clearWoken(f F) {
	if w.woken == f {
		var none F
		w.woken = none
	}
}

// Await adds a fetch to the back of fifo, unless it is in fifo already. It reports whether the fetch should try again at once.
func (m *Machine[F, A]) Await(f F, in Input) (ready bool) {
	w := &m.waiters
	w.clearWoken(f)
	if !slices.Contains(w.fifo, f) {
		w.fifo = append(w.fifo, f)
	}
	return m.fetchIsReady(in)
}

// AwaitMinBytes adds a fetch that tries again after each append, until it calls Leave.
func (m *Machine[F, A]) AwaitMinBytes(f F) { m.waiters.minBytes = append(m.waiters.minBytes, f) }

// Leave removes a fetch from the waiting ones. If records are still available, the next fetch is woken.
func (m *Machine[F, A]) Leave(f F, in Input) {
	w := &m.waiters
	w.clearWoken(f)
	isLeaving := func(other F) bool { return other == f }
	w.fifo = slices.DeleteFunc(w.fifo, isLeaving)
	w.minBytes = slices.DeleteFunc(w.minBytes, isLeaving)
	m.Step(in)
}

// HasWaiters reports whether fetches wait for an append.
func (m *Machine[F, A]) HasWaiters() bool { return len(m.waiters.fifo)+len(m.waiters.minBytes) > 0 }

// Appended records that the log has more committed records. It returns the fetch to wake instead of putting it into
// Effects.WakeOne, so that the caller can run that fetch in the goroutine of the append.
func (m *Machine[F, A]) Appended(in Input) (wake F) {
	m.retryMinBytesFetches()
	return m.takeNextToWake(in)
}

// fetchIsReady reports whether a fetch would get records or an error. Records that are still being downloaded from tiered storage
// do not count.
func (m *Machine[F, A]) fetchIsReady(in Input) bool {
	_, hasRecords, err := m.NextFetchOffset(in)
	if err != nil {
		return true
	}
	return hasRecords && !in.AwaitsDownload
}

// takeNextToWake removes the first fetch from fifo, and returns it to be woken. It returns the zero value if no fetch waits, if
// another one is woken already, or if there is nothing to fetch.
func (m *Machine[F, A]) takeNextToWake(in Input) F {
	var none F
	w := &m.waiters
	if len(w.fifo) == 0 || w.woken != none || !m.fetchIsReady(in) {
		return none
	}
	w.woken = w.fifo[0]
	w.fifo = slices.Delete(w.fifo, 0, 1)
	return w.woken
}

// retryMinBytesFetches makes the fetches that wait for MinBytes try again. After Close it does nothing, because Close has done so
// for all fetches.
func (m *Machine[F, A]) retryMinBytesFetches() {
	if m.closeErr == nil {
		m.effects.RetryAll = m.waiters.minBytes // needs no copy: the caller goes through it before the next event
	}
}
