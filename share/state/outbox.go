package state

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/coordinator"
)

const (
	// maxSent is the number of partitions and batches from which no more are added to a request.
	maxSent = 10_000
	// maxConcurrent is the number of requests to one broker that are under way at a time.
	maxConcurrent = 16
)

// outboxes send requests to other brokers in rounds. What comes for a broker during a round is sent
// in the next one, in as few of Kafka's requests as possible. Safe for concurrent use.
type outboxes struct {
	sender  coordinator.Sender
	purpose peer.Purpose
	timeout time.Duration
	tasks   *tasks

	mu      sync.Mutex
	waiting map[int32][]*Request // a broker is in it while its goroutine runs
}

// add sends a request. No other request for its key may be under way.
func (o *outboxes) add(broker int32, r *Request) {
	o.mu.Lock()
	waiting, running := o.waiting[broker]
	if running = running || o.tasks.begin(func(ctx context.Context) { o.run(ctx, broker) }); running {
		o.waiting[broker] = append(waiting, r)
	}
	o.mu.Unlock()
	if !running {
		r.Respond(Result{Err: kerr.CoordinatorNotAvailable})
	}
}

func (o *outboxes) run(ctx context.Context, broker int32) {
	for {
		o.mu.Lock()
		round := o.waiting[broker]
		if o.waiting[broker] = nil; len(round) == 0 {
			delete(o.waiting, broker)
		}
		o.mu.Unlock()
		if len(round) == 0 {
			return
		}
		bundles := bundle(round)
		var others errgroup.Group
		others.SetLimit(maxConcurrent - 1)
		for _, requests := range bundles[1:] {
			others.Go(func() error { o.send(ctx, broker, requests); return nil })
		}
		o.send(ctx, broker, bundles[0])
		_ = others.Wait() // they return no errors
	}
}

// bundle groups the requests that fit into one of Kafka's.
func bundle(requests []*Request) (bundles [][]*Request) {
	type kind struct {
		op      Op
		group   string
		guarded bool
	}
	type place struct{ index, size int }
	open := map[kind]place{}
	for _, r := range requests {
		k := kind{r.Op, r.Key.Group, r.Guarded}
		p, ok := open[k]
		if !ok || p.size >= maxSent {
			p = place{index: len(bundles)}
			bundles = append(bundles, nil)
		}
		bundles[p.index] = append(bundles[p.index], r)
		p.size += 1 + len(r.Batches)
		open[k] = p
	}
	return bundles
}

func (o *outboxes) send(ctx context.Context, broker int32, requests []*Request) {
	ctx, cancel := context.WithTimeout(ctx, requests[0].Op.timeout(o.timeout))
	defer cancel()
	var results map[address]Result
	resp, err := o.sender.Send(ctx, peer.Target{Broker: broker, Purpose: o.purpose}, encodeRequest(requests))
	if err == nil {
		results = decodeResponse(resp)
	}
	for _, r := range requests {
		result, ok := results[address{r.Key.TopicID, r.Key.Partition}]
		switch {
		case err != nil: // The cause is only text. It may wrap another of Kafka's errors.
			result.Err = fmt.Errorf("no response from broker %d: %v: %w", broker, err, kerr.CoordinatorNotAvailable)
		case !ok:
			result.Err = fmt.Errorf("the response of broker %d lacks the partition: %w", broker, kerr.CoordinatorNotAvailable)
		}
		r.Respond(result)
	}
}
