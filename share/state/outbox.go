package state

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"github.com/gracchus-mq/gracchus/cluster/peer"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// The Requests that travel in one Kafka request are a "bundle".

const (
	// maxSent limits the size of a bundle, counted in partitions plus batches.
	maxSent = 10_000
	// maxPages limits the size of a bundle's response: a bundle has at most this many requests for a second or later page.
	maxPages = 8
	// maxConcurrent is the number of requests to one broker that are under way at a time.
	maxConcurrent = 16
)

// outbox sends requests to other brokers in rounds. Requests that arrive for a broker during a round are sent in the
// next round, combined into as few Kafka requests as possible. The caller must not have two requests for one key in
// flight. It is safe for concurrent use.
type outbox struct {
	sender  peer.Sender
	timeout time.Duration
	rounds  peer.Batcher[*Request]
}

func newOutbox(sender peer.Sender, timeout time.Duration, group *async.Group) *outbox {
	o := &outbox{sender: sender, timeout: timeout}
	o.rounds = peer.Batcher[*Request]{Tasks: group, Purpose: peer.ForShareState, Send: o.sendRound}
	return o
}

// sendRound sends the requests of one round, and waits for all responses. It sends the first bundle itself, so that a round with
// only one bundle starts no goroutine.
func (o *outbox) sendRound(ctx context.Context, to peer.Target, round []*Request) {
	bundles := bundle(round)
	var others errgroup.Group
	others.SetLimit(maxConcurrent - 1)
	for _, requests := range bundles[1:] {
		others.Go(func() error { o.send(ctx, to, requests); return nil })
	}
	o.send(ctx, to, bundles[0])
	_ = others.Wait() // they return no errors
}

// bundle divides requests into groups that each fit into one Kafka request. They must have the same operation, share group and
// flag Guarded, because a Kafka request has only one of each.
func bundle(requests []*Request) (bundles [][]*Request) {
	type kind struct {
		op      Op
		group   string
		guarded bool
	}
	type place struct{ index, size int } // a bundle's index in bundles, and its size so far
	open := map[kind]place{}             // for each kind, the bundle that still takes requests
	for _, r := range requests {
		k := kind{op: r.Op, group: r.Key.Group, guarded: r.Guarded}
		p, ok := open[k]
		if !ok || p.size >= maxSent {
			p = place{index: len(bundles)}
			bundles = append(bundles, nil)
		}
		bundles[p.index] = append(bundles[p.index], r)
		p.size += 1 + len(r.Batches)
		if r.pageOffset > 0 { // a second or later page counts so much that maxPages of them fill a bundle
			p.size += maxSent / maxPages
		}
		open[k] = p
	}
	return bundles
}

// send sends one bundle, and responds to each of its requests.
func (o *outbox) send(ctx context.Context, to peer.Target, requests []*Request) {
	ctx, cancel := context.WithTimeout(ctx, requests[0].Op.timeout(o.timeout))
	defer cancel()
	var results map[address]Result
	resp, err := o.sender.Send(ctx, to, encodeRequest(requests))
	if err == nil {
		results = decodeResponse(resp)
	}
	for _, r := range requests {
		result, ok := results[address{r.Key.TopicID, r.Key.Partition}]
		switch {
		case err != nil:
			// err is included only as text (%v). It may wrap another Kafka error, which callers would take for the coordinator's answer.
			result.Err = fmt.Errorf("no response from broker %d: %v: %w", to.Broker, err, kerr.CoordinatorNotAvailable)
		case !ok:
			result.Err = fmt.Errorf("the response of broker %d lacks the partition: %w", to.Broker, kerr.CoordinatorNotAvailable)
		}
		r.Respond(result)
	}
}
