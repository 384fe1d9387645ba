// Package yield keeps long work from delaying the requests of clients.
package yield

import (
	"runtime"
	"time"
)

const (
	// slice is how long work runs between two yields at least.
	slice = 100 * time.Microsecond
	// maxSlice bounds that time on a machine without an idle processor.
	maxSlice = 50 * time.Millisecond
)

// Work is a long computation. The kernel may queue the thread of a request behind it, for some milliseconds.
// So the computation offers its processor to other threads again and again.
//
// The zero value is ready for use. One goroutine uses it at a time.
type Work struct {
	next time.Time // of the next yield
}

// Yield lets the threads run that wait for this processor. It is cheap enough to be called after each small step.
func (w *Work) Yield() { w.yield(toThreads) }

func (w *Work) yield(toOthers func()) {
	begun := time.Now()
	if begun.Before(w.next) {
		return
	}
	toOthers()
	// The longer the others ran, the longer the next turn is. So the work keeps a third of a busy processor.
	now := time.Now()
	w.next = now.Add(min(max(now.Sub(begun)/2, slice), maxSlice))
}

// BeforeDiskRead is called before a system call that is known to wait for the disk.
//
// The thread that got a request from the network runs its goroutine itself, and no other thread takes its
// place. If it then blocks, no request is noticed for up to 10 ms. Gosched wakes a thread that waits for the
// network instead.
func BeforeDiskRead() { runtime.Gosched() }
