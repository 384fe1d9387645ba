package share

import "slices"

// waiters are the fetches that wait for one share-partition. Its lock guards them.
//
// One fetch at a time is woken. When it leaves, the next one is woken if records are left. So a single
// record wakes a single worker.
type waiters struct {
	line     []*Call // the one that has waited longest is the first
	woken    *Call   // it has not left or come back yet
	forBytes []*Call // wait for MinBytes, and look again after each append
}

func (w *waiters) empty() bool   { return len(w.line)+len(w.forBytes) == 0 }
func (w *waiters) mayWake() bool { return len(w.line) > 0 && w.woken == nil }

func (w *waiters) add(c *Call) {
	if w.woken == c {
		w.woken = nil
	}
	if !slices.Contains(w.line, c) {
		w.line = append(w.line, c)
	}
}

func (w *waiters) remove(c *Call) {
	if w.woken == c {
		w.woken = nil
	}
	is := func(other *Call) bool { return other == c }
	w.line, w.forBytes = slices.DeleteFunc(w.line, is), slices.DeleteFunc(w.forBytes, is)
}

// wakeFirst takes the first fetch out of the line. The caller resumes it.
func (w *waiters) wakeFirst() *Call {
	w.woken = w.line[0]
	w.line = slices.Delete(w.line, 0, 1)
	return w.woken
}

// resumeAll resumes each fetch in a goroutine of its own.
func (w *waiters) resumeAll() {
	for _, c := range slices.Concat(w.line, w.forBytes) {
		go c.resume()
	}
}

// resumeForBytes resumes the fetches that wait for MinBytes, each in a goroutine of its own.
func (w *waiters) resumeForBytes() {
	for _, c := range w.forBytes {
		go c.resume()
	}
}
