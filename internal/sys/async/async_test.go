package async

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Each wait succeeds after a second, unless its context ends earlier.
func TestWaitsEndWithTheContext(t *testing.T) {
	for name, wait := range map[string]func(context.Context) error{
		"Sleep": func(ctx context.Context) error { return Sleep(ctx, time.Second) },
		"Wait":  func(ctx context.Context) error { return Wait(ctx, time.After(time.Second)) },
		"Result": func(ctx context.Context) error {
			c := make(chan error, 1)
			time.AfterFunc(time.Second, func() { c <- nil })
			return Result(ctx, c)
		},
		"WaitGroup": func(ctx context.Context) error {
			var wg sync.WaitGroup
			wg.Go(func() { time.Sleep(time.Second) })
			return WaitGroup(ctx, &wg)
		},
	} {
		for limit, want := range map[time.Duration]error{time.Millisecond: context.DeadlineExceeded, time.Hour: nil} {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), limit)
				defer cancel()
				began := time.Now()
				if err := wait(ctx); !errors.Is(err, want) || time.Since(began) != min(limit, time.Second) {
					t.Errorf("%s with a limit of %v: %v after %v", name, limit, err, time.Since(began))
				}
				time.Sleep(time.Minute)
			})
		}
	}
}

func TestResultReturnsTheDeliveredError(t *testing.T) {
	c := make(chan error, 1)
	c <- io.EOF
	if err := Result(t.Context(), c); err != io.EOF {
		t.Fatal(err)
	}
}

func TestEvery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
		defer cancel()
		began := time.Now()
		var calls []time.Duration
		Every(ctx, time.Second, func(now time.Time) { calls = append(calls, now.Sub(began)) })
		if !slices.Equal(calls, []time.Duration{time.Second, 2 * time.Second}) {
			t.Fatal(calls)
		}
	})
}

func TestSignalAndIsClosed(t *testing.T) {
	c := make(chan struct{}, 1)
	if IsClosed(c) {
		t.Fatal("a new channel is closed")
	}
	Signal(c)
	Signal(c)
	if len(c) != 1 {
		t.Fatal("no signal is pending")
	}
	<-c
	close(c)
	if !IsClosed(c) {
		t.Fatal("a closed channel is open")
	}
}

// In Go 1.26, the timers of a bubble share their state in the race detector. A timer that is already due runs in the
// goroutine that waits for it. Two of them can run at once, and crash the detector. So Sleep must not start one.
func TestSleepUntilAPastTime(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	synctest.Test(t, func(t *testing.T) {
		var sleepers sync.WaitGroup
		for ctx, want := range map[context.Context]error{t.Context(): nil, context.Background(): nil, ended: context.Canceled} {
			sleepers.Go(func() {
				for past := range time.Duration(100_000) {
					if err := Sleep(ctx, -past); !errors.Is(err, want) {
						t.Errorf("Sleep(%v): error %v, want %v", -past, err, want)
						return
					}
				}
			})
		}
		sleepers.Wait()
	})
}
