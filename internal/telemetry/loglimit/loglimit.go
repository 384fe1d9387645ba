// Package loglimit limits log lines that clients can cause as often as they like. The first ones in
// each period are logged, and the others are only counted.
package loglimit

import (
	"cmp"
	"sync"
	"time"
)

const (
	// Lines is the number of lines that are logged in each Window. Further lines are only counted.
	Lines = 50
	// Window is the length of the period.
	Window = 10 * time.Second
)

// Limit decides which lines of one kind are logged. Unlike a budget.Rate, it gives the whole allowance back at once, when a
// Window ends. The zero value is ready, and safe for concurrent use.
type Limit struct {
	Max int // lines in each Window; 0 means Lines

	mu         sync.Mutex
	begin      time.Time // start of the window
	lines      int       // logged in the window
	suppressed int       // not logged since the last call of Suppressed
}

// Allow reports whether to log a line. If not, it counts the line.
func (l *Limit) Allow() bool {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.begin) >= Window {
		l.begin = now
		l.lines = 0
	}
	if l.lines >= cmp.Or(l.Max, Lines) {
		l.suppressed++
		return false
	}
	l.lines++
	return true
}

// Suppressed returns the number of lines that were not logged since the last call. Users of a Limit
// call it regularly and log the number.
func (l *Limit) Suppressed() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := l.suppressed
	l.suppressed = 0
	return n
}
