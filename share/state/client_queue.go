package state

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
	"github.com/gracchus-mq/gracchus/internal/sys/growstack"
	"github.com/gracchus-mq/gracchus/protocol"
)

// This file sends the calls of a Client to the share coordinators, in order for each share-partition (a Key). enqueue puts a call into
// the queue of its key. attempt sends the first calls as one request. finish takes the result, completes the calls or keeps them for a
// retry, and starts the next attempt.

const (
	// The wait before a request is repeated doubles from minRetry to maxRetry.
	minRetry, maxRetry = 2 * time.Millisecond, 250 * time.Millisecond
	// maxMergedBatches limits the batches of a request into which several writes are merged.
	maxMergedBatches = 4096
)

// queue has the calls for one key. Only one request is in flight at a time, for the first call or calls.
type queue struct {
	calls []call // guarded by Client.mu

	// These fields belong to the current attempt, and need no lock.
	name           string // the key as text
	request        Request
	callsInRequest int           // more than 1 if writes were merged
	wait           time.Duration // the pause before the next attempt
	read           pagedRead     // the pages so far of a large state, which is read in several requests
}

// enqueue adds a call to the queue of its key. It starts an attempt unless one is in progress.
func (c *Client) enqueue(key Key, next call) {
	timeout := next.op.timeout(c.cfg.Timeout) // some operations have a shorter one
	next.deadline = time.Now().Add(timeout)
	c.mu.Lock()
	q, busy := c.queues[key]
	if !busy {
		q = &queue{request: Request{Key: key}}
		c.queues[key] = q
	}
	q.calls = append(q.calls, next)
	c.mu.Unlock()
	if !busy {
		q.name = key.String()
		q.request.Respond = func(r Result) { c.finish(q, r) }
		c.attempt(q)
	}
}

// attempt sends the first calls of a queue.
func (c *Client) attempt(q *queue) {
	c.mu.Lock()
	q.buildRequest()
	withdrawn := q.calls[0].withdrawn // the caller no longer wants it to be sent
	c.mu.Unlock()
	broker, err := c.receiver(q)
	switch {
	case withdrawn:
		c.finish(q, Result{Err: errWithdrawn})
	case err != nil:
		c.finish(q, Result{Err: err})
	case broker == c.cfg.BrokerID:
		c.serve(q.name, &q.request)
	default:
		queued := c.remote.rounds.Add(broker, &q.request)
		if !queued { // the client has stopped
			c.finish(q, Result{Err: kerr.CoordinatorNotAvailable})
		}
	}
}

// buildRequest builds the request from the first call. If that is a write, it adds the directly following writes with the same
// epochs.
func (q *queue) buildRequest() {
	first := q.calls[0]
	r := &q.request
	r.Op = first.op
	r.Update = first.update
	r.Guarded = first.guarded
	r.paged = first.op == OpRead
	r.pageOffset = q.read.next
	r.Batches = slices.Clip(r.Batches) // the array belongs to the caller, so an append must copy it
	q.callsInRequest = 1
	if first.op != OpWrite {
		return
	}
	for _, next := range q.calls[1:] {
		u := next.update
		sameEpochs := u.StateEpoch == r.StateEpoch && u.LeaderEpoch == r.LeaderEpoch
		if next.op != OpWrite || !sameEpochs || len(r.Batches)+len(u.Batches) > maxMergedBatches {
			break
		}
		r.StartOffset = max(r.StartOffset, u.StartOffset)
		r.Batches = append(r.Batches, u.Batches...)
		q.callsInRequest++
	}
}

// receiver returns the broker that gets the request of a queue.
func (c *Client) receiver(q *queue) (broker int32, err error) {
	if c.tasks.Stopped() {
		return -1, kerr.CoordinatorNotAvailable
	}
	view := c.cfg.View.Snapshot()
	if q.request.Op == OpReset { // a notification for the partition's leader that its state was replaced or deleted
		if p, known := partitionOf(view, q.request.Key); known && p.Leader >= 0 {
			return p.Leader, nil
		}
		return -1, kerr.LeaderNotAvailable // the next leader loads the new state anyway
	}
	if _, exists := view.Topic(protocol.ShareGroupStateTopic); !exists {
		return -1, c.creator.begin() // starts the creation, and always returns an error
	}
	return c.finder.Find(q.name)
}

// finish takes the result of an attempt, and completes its calls. After a temporary error it completes only the calls at the front
// of the queue whose deadline has passed, and repeats the rest.
func (c *Client) finish(q *queue, result Result) {
	if q.request.Op == OpRead {
		// add collects the pages, and after the last one puts them all into result. After the last page or an error it also empties
		// q.read, so that the next read begins with the first page.
		needsAnotherPage := q.read.add(&result)
		if needsAnotherPage {
			q.wait = 0
			c.attemptLater(q)
			return
		}
	}
	retry := c.shouldRetry(q.request.Key, result.Err)
	c.mu.Lock()
	var complete []call
	if !retry {
		complete = q.calls[:q.callsInRequest]
	} else {
		complete = q.timedOutCalls()
		result.Err = unavailable(result.Err) // the error that these calls get, if there are any
	}
	q.calls = q.calls[len(complete):]
	c.mu.Unlock()
	// The callbacks run without the lock. The queue stays in c.queues meanwhile, so a new call from a callback only joins it,
	// and starts no nested attempt.
	completeAll(complete, result)

	removed := c.removeIfEmpty(q)
	if removed {
		return
	}
	if retry {
		q.wait = backoff.Policy{First: minRetry, Max: maxRetry}.Next(q.wait)
	} else {
		q.wait = 0
	}
	c.attemptLater(q)
}

func (c *Client) removeIfEmpty(q *queue) (removed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(q.calls) > 0 {
		return false
	}
	delete(c.queues, q.request.Key)
	return true
}

// timedOutCalls returns the calls at the front of the queue whose deadline has passed. The caller holds Client.mu.
func (q *queue) timedOutCalls() []call {
	now := time.Now()
	n := 0
	for n < len(q.calls) && !now.Before(q.calls[n].deadline) {
		n++
	}
	return q.calls[:n]
}

// attemptLater makes the next attempt of a queue in another goroutine. The current goroutine may be the one that
// acknowledges a write, and that goroutine must not append to a log.
func (c *Client) attemptLater(q *queue) {
	started := c.tasks.Go(func(ctx context.Context) { c.resume(ctx, q) })
	if !started {
		c.abandon(q)
	}
}

// resume waits for q.wait, or until the cluster's metadata changes, and then makes the next attempt.
func (c *Client) resume(ctx context.Context, q *queue) {
	if q.wait > 0 {
		select {
		case <-time.After(q.wait):
		case <-c.cfg.View.Snapshot().Replaced():
			q.wait = 0
		case <-ctx.Done():
		}
	}
	growstack.ForAppend() // grows this new goroutine's stack in one step, because the attempt may append to a log
	c.attempt(q)
}

// abandon fails all calls of a queue, because the client has stopped.
func (c *Client) abandon(q *queue) {
	c.mu.Lock()
	calls := q.calls
	delete(c.queues, q.request.Key)
	c.mu.Unlock()
	completeAll(calls, Result{Err: kerr.CoordinatorNotAvailable})
}

func completeAll(calls []call, result Result) {
	for _, c := range calls {
		switch {
		case c.written != nil:
			c.written(result.Full, result.Err)
		case c.done != nil:
			c.done(result.Err)
		default:
			c.withResult(result)
		}
	}
}

// shouldRetry reports whether another attempt may succeed.
func (c *Client) shouldRetry(key Key, err error) bool {
	if err == nil {
		return false
	}
	if errors.Is(err, kerr.UnknownTopicOrPartition) { // if this broker knows the partition, the coordinator may yet learn of it
		return hasPartition(c.cfg.View.Snapshot(), key)
	}
	return errors.Is(err, kerr.CoordinatorNotAvailable) ||
		errors.Is(err, kerr.CoordinatorLoadInProgress) ||
		errors.Is(err, kerr.NotCoordinator)
}

// unavailable returns the error of a call whose last attempt has failed with err.
func unavailable(err error) error {
	if errors.Is(err, kerr.CoordinatorNotAvailable) {
		return err
	}
	return fmt.Errorf("the share coordinator has responded with %v: %w", err, kerr.CoordinatorNotAvailable)
}
