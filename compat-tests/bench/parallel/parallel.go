// Package parallel runs functions in goroutines, and collects their errors.
package parallel

import (
	"context"
	"errors"
)

// Run runs a function n times in parallel and waits for all calls.
func Run(n int, do func(i int) error) error {
	failed := make(chan error, n)
	for i := range n {
		go func() { failed <- do(i) }()
	}
	var err error
	for range n {
		err = errors.Join(err, <-failed)
	}
	return err
}

// InBackground runs a function until stop cancels its context. stop returns its error, also when it is called again.
func InBackground(do func(ctx context.Context) error) (stop func() error) {
	ctx, cancel := context.WithCancel(context.Background())
	var err error
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		err = do(ctx)
	}()
	return func() error {
		cancel()
		<-ended
		return err
	}
}
