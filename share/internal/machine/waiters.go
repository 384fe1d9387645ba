// Package machine has the pure parts of a share-partition.
package machine

import "slices"

// waiters are the fetches that wait for one share-partition. Its lock guards them.
//
// One fetch at a time is woken. When it leaves, the next one is woken if records are left. So a single
// record wakes a single worker.
type Waiters[F comparable] struct {
	Line     []F // the one that has waited longest is the first
	woken    F   // it has not left or come back yet
	ForBytes []F // wait for MinBytes, and look again after each append
}

func (w *Waiters[F]) Empty() bool   { return len(w.Line)+len(w.ForBytes) == 0 }
func (w *Waiters[F]) MayWake() bool { return len(w.Line) > 0 && w.woken == *new(F) }

func (w *Waiters[F]) Add(c F) {
	if w.woken == c {
		w.woken = *new(F)
	}
	if !slices.Contains(w.Line, c) {
		w.Line = append(w.Line, c)
	}
}

func (w *Waiters[F]) Remove(c F) {
	if w.woken == c {
		w.woken = *new(F)
	}
	is := func(other F) bool { return other == c }
	w.Line, w.ForBytes = slices.DeleteFunc(w.Line, is), slices.DeleteFunc(w.ForBytes, is)
}

// wakeFirst takes the first fetch out of the line. The caller resumes it.
func (w *Waiters[F]) WakeFirst() F {
	w.woken = w.Line[0]
	w.Line = slices.Delete(w.Line, 0, 1)
	return w.woken
}
