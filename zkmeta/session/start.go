package session

import (
	"context"
	"errors"
	"fmt"
	"sync"
)

// Start connects, creates the chroot if it is missing, and returns when operations can run.
// If Config.ConnectTimeout passes, ctx ends or authentication fails before that, it stops the
// client and returns why the last attempt failed. ctx limits only the start. Call Stop to end the client.
func (c *Client) Start(ctx context.Context) error {
	runCtx, endRun := context.WithCancel(context.WithoutCancel(ctx))
	c.cancel = endRun
	c.stopped = make(chan struct{})
	// If ZooKeeper refuses the client while Start waits, the connecting goroutine ends the wait through c.failStart.
	startCtx, failStart := context.WithCancelCause(ctx)
	defer failStart(nil)
	c.failStart = failStart
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.failStart = nil
	}()
	go c.runWithDispatcher(runCtx)
	connectCtx, cancel := context.WithTimeout(startCtx, c.cfg.ConnectTimeout)
	defer cancel()
	if err := c.awaitSessionAndChroot(connectCtx); err != nil {
		c.mu.Lock()
		reason := c.connectErr
		c.mu.Unlock()
		c.shutdown()
		if errors.Is(err, ErrAuthFailed) { // a refusal is no timeout, so this message does not name ConnectTimeout
			return fmt.Errorf("connect to zookeeper: %w", err)
		}
		if reason != nil {
			err = fmt.Errorf("%w: %w", err, reason)
		}
		return fmt.Errorf("connect to zookeeper at %v within %v: %w", c.cfg.Servers, c.cfg.ConnectTimeout, err)
	}
	return nil
}

// runWithDispatcher keeps the client connected, and runs the goroutine that makes its callbacks. That goroutine stops last, because
// c.run queues callbacks until it ends.
func (c *Client) runWithDispatcher(ctx context.Context) {
	defer close(c.stopped)
	stopDispatch := make(chan struct{})
	var dispatching sync.WaitGroup
	dispatching.Go(func() { c.dispatch.run(stopDispatch) })
	c.run(ctx)
	close(stopDispatch)
	dispatching.Wait()
}

func (c *Client) awaitSessionAndChroot(ctx context.Context) error {
	const anySession ID = 0
	if c.cfg.Chroot == "" {
		_, _, err := c.await(ctx, anySession)
		return err
	}
	exists := Exists(c.cfg.Chroot, nil)
	exists.noChroot = true // the path is absolute; other paths are relative to the chroot
	_, err := c.Do1(ctx, anySession, exists)
	if !errors.Is(err, ErrNoNode) {
		return err
	}
	for i := 1; i <= len(c.cfg.Chroot); i++ { // create each prefix that ends before a slash, and then the whole path
		if i < len(c.cfg.Chroot) && c.cfg.Chroot[i] != '/' {
			continue
		}
		create := Create(c.cfg.Chroot[:i], nil, Persistent)
		create.noChroot = true
		if _, err := c.Do1(ctx, anySession, create); err != nil && !errors.Is(err, ErrNodeExists) {
			return fmt.Errorf("create the chroot %s: %w", c.cfg.Chroot, err)
		}
	}
	return nil
}
