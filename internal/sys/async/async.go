// Package async has waits that end with a context, a Group for the background goroutines of a component, and a loop for
// parallel work.
package async

import (
	"context"
	"sync"
	"time"
)

// Sleep waits for d. If ctx ends first, it returns the error of ctx.
func Sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return ctx.Err()
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	return Wait(ctx, timer.C)
}

// AtLatest calls f exactly once: after d, or earlier if the caller calls callNow. For example, f can release a semaphore slot
// that must not be held for longer than d.
func AtLatest(d time.Duration, f func()) (callNow func()) {
	timer := time.AfterFunc(d, f)
	return func() {
		if timer.Stop() { // false if f has been called already
			f()
		}
	}
}

// Every calls f at an interval until ctx ends. The first call comes after one interval.
func Every(ctx context.Context, interval time.Duration, f func(now time.Time)) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	OnTick(ctx, ticker, f)
}

// OnTick calls f at each tick until ctx ends. Unlike Every, it lets the caller start the ticker earlier.
func OnTick(ctx context.Context, ticker *time.Ticker, f func(now time.Time)) {
	for {
		now, err := Receive(ctx, ticker.C)
		if err != nil {
			return
		}
		f(now)
	}
}

// Receive returns the next value of a channel. If ctx ends first, it returns the error of ctx.
func Receive[T any](ctx context.Context, c <-chan T) (value T, err error) {
	select {
	case value = <-c:
		return value, nil
	case <-ctx.Done():
		return value, ctx.Err()
	}
}

// Wait is Receive for a channel whose values do not matter.
func Wait[T any](ctx context.Context, c <-chan T) error {
	_, err := Receive(ctx, c)
	return err
}

// Result returns the error that a channel delivers. If ctx ends first, it returns the error of ctx.
func Result(ctx context.Context, c <-chan error) error {
	result, err := Receive(ctx, c)
	if err != nil {
		return err
	}
	return result
}

// WaitGroup waits for wg. If ctx ends first, it returns the error of ctx, and leaves a goroutine
// behind that ends with wg.
func WaitGroup(ctx context.Context, wg *sync.WaitGroup) error {
	ended := make(chan struct{})
	go func() {
		wg.Wait()
		close(ended)
	}()
	return Wait(ctx, ended)
}

// Signal wakes the receiver of a channel with capacity 1. It never waits: a signal that is still
// pending also stands for this one.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// IsClosed reports whether a channel is closed. It is only for channels on which nobody sends, because it would take a value.
func IsClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
