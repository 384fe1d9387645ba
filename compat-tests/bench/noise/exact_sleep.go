package noise

import (
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// exactSleep sleeps with a precision of some hundredths of a millisecond. The timers of the Go
// runtime wake an idle process at whole milliseconds only. A broker answers faster than that,
// so with these timers most of the measured latency would be the client's.
type exactSleep struct{}

// ExactTimer binds the goroutine to a thread of its own until stop is called.
func ExactTimer() exactSleep {
	runtime.LockOSThread()
	unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0) // ns, for this thread; the default is 50 µs
	return exactSleep{}
}

func (exactSleep) Sleep(d time.Duration) {
	if d <= 0 {
		return
	}
	left := unix.NsecToTimespec(d.Nanoseconds())
	for unix.ClockNanosleep(unix.CLOCK_MONOTONIC, 0, &left, &left) == unix.EINTR {
	}
}

// Stop releases the thread and restores the default timer slack of the process.
func (exactSleep) Stop() {
	unix.Prctl(unix.PR_SET_TIMERSLACK, 0, 0, 0, 0)
	runtime.UnlockOSThread()
}
