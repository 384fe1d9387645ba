package loglimit

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Limit
		flood := func() (allowed int) {
			for range 10 * Lines {
				if l.Allow() {
					allowed++
				}
			}
			return allowed
		}
		if allowed, suppressed := flood(), l.Suppressed(); allowed != Lines || suppressed != 9*Lines {
			t.Errorf("%d lines were logged and %d left out, want %d and %d", allowed, suppressed, Lines, 9*Lines)
		}
		time.Sleep(Window - time.Nanosecond)
		if l.Allow() || l.Suppressed() != 1 || l.Suppressed() != 0 {
			t.Error("the next window has not begun, or counts lines of the previous one")
		}
		time.Sleep(time.Nanosecond)
		if allowed := flood(); allowed != Lines {
			t.Errorf("%d lines were logged in the next window, want %d", allowed, Lines)
		}
	})
}
