package authlimit

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// try makes n attempts in parallel that all end with the result, and returns how many were admitted.
func try(t *testing.T, l *Limit, n int, r Result, client func(i int) string) int {
	var admitted atomic.Int32
	var attempts sync.WaitGroup
	for i := range n {
		attempts.Go(func() {
			if end, err := l.Begin(t.Context(), client(i)); err == nil {
				admitted.Add(1)
				time.Sleep(time.Millisecond)
				end(r)
			}
		})
	}
	attempts.Wait()
	return int(admitted.Load())
}

func TestLimit(t *testing.T) {
	one := func(i int) string { return fmt.Sprintf("192.0.2.1:%d", 1000+i) }
	network := func(i int) string { return fmt.Sprintf("[2001:db8::%x]:1", i) }
	many := func(i int) string { return fmt.Sprintf("10.0.%d.%d:1", i/256, i%256) }
	newcomer := func(int) string { return "192.0.2.2:1" }
	synctest.Test(t, func(t *testing.T) {
		var l Limit
		for _, step := range []struct {
			what   string
			pause  time.Duration
			client func(int) string
			result Result
			want   int // of 300
		}{
			{"right passwords", 0, one, Succeeded, 300},
			{"attempts while the broker starts", 0, network, Unchecked, 300},
			{"guesses from one IPv6 network", 0, network, Failed, MaxPerAddress},
			{"guesses from many addresses", 0, many, Failed, maxTotal - MaxPerAddress},
			{"a new address meanwhile", 0, newcomer, Succeeded, 0},
			{"a known address meanwhile", 0, one, Succeeded, 300},
			{"guesses from the known address", 0, one, Failed, MaxPerAddress},
			{"its right password afterwards", 0, one, Succeeded, 0},
			{"the next window", Window, one, Succeeded, 300},
			{"guesses much later", rememberFor, many, Failed, maxTotal},
			{"an address that is forgotten", 0, one, Succeeded, 0},
		} {
			time.Sleep(step.pause)
			if got := try(t, &l, 300, step.result, step.client); got != step.want {
				t.Errorf("%s: %d admitted, want %d", step.what, got, step.want)
			}
		}
	})
}
