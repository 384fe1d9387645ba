package yield

import (
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// This file lets Pause sleep for less than a millisecond, which time.Sleep cannot do reliably on Linux.

// kernelTimers is a small pool, which bounds the file descriptors that sleeps use. Each timer is opened on first use, and stays open.
var kernelTimers [8]kernelTimer

// kernelTimer is a timerfd. A goroutine waits for it as for a socket.
type kernelTimer struct {
	mu   sync.Mutex // held by the goroutine that sleeps on the timer
	fd   int
	file *os.File // wraps fd, so that a read waits in Go's network poller; nil before the first use
}

// awaitKernelTimer waits for d. It returns false at once if no timer is available.
func awaitKernelTimer(d time.Duration) bool {
	if d <= 0 { // a time of zero would disarm the timer, so that it never expires
		return false
	}
	for i := range kernelTimers {
		if t := &kernelTimers[i]; t.mu.TryLock() {
			err := t.await(d)
			t.mu.Unlock()
			return err == nil
		}
	}
	return false
}

func (t *kernelTimer) await(d time.Duration) (err error) {
	if t.file == nil {
		t.fd, err = unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
		if err != nil {
			return err
		}
		t.file = os.NewFile(uintptr(t.fd), "timerfd")
	}
	if err = unix.TimerfdSettime(t.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(d.Nanoseconds())}, nil); err != nil {
		return err
	}
	var expirations [8]byte // a read blocks until the timer expires, and then returns a 64-bit count
	_, err = t.file.Read(expirations[:])
	return err
}
