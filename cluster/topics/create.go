package topics

import (
	"context"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
)

// Create creates topics and waits until all their partitions have leaders in this broker's metadata cache. A topic whose leaders
// are not there within timeout gets kerr.RequestTimedOut, although it was written. With timeout <= 0 all written topics get that error.
// Results are in the order of the requests. New partitions count for the quota in ctx, see [quota.Take].
func (m *Manager) Create(ctx context.Context, requests []CreateRequest, timeout time.Duration, validateOnly bool) []CreateResult {
	began := time.Now()
	results := make([]CreateResult, 0, len(requests))
	opts := m.newCreateOptions(ctx, validateOnly)
	for left := requests; len(left) > 0; {
		// No two names of a batch collide, so its topics can be created at the same time.
		n := nextBatch(left)
		results = append(results, m.createBatch(ctx, left[:n], opts)...)
		left = left[n:]
	}
	m.createRelayTopics(ctx, requests, results, opts)
	if validateOnly {
		return results
	}
	errs := make([]error, len(results))
	for i := range results {
		errs[i] = results[i].Err
	}
	m.await(ctx, began, timeout, errs, func(s *cluster.Snapshot, i int) bool {
		return hasLeaders(s, results[i].Name, 0, results[i].Partitions)
	})
	for i, err := range errs {
		results[i].Err = err
	}
	return results
}

// createRelayTopics creates the relay topics among requests, and fills in their results. Relay topics are created last, because the
// same request may create their targets.
func (m *Manager) createRelayTopics(ctx context.Context, requests []CreateRequest, results []CreateResult, opts createOptions) {
	var relays []int
	for i := range requests {
		if requests[i].isRelay() {
			relays = append(relays, i)
		}
	}
	if len(relays) == 0 {
		return
	}
	// With validateOnly, the targets are not really created. The map planned then lists the topics that would be created, so that
	// they count as existing. Its value says whether the topic is a relay topic.
	opts.planned = map[string]bool{}
	for i, r := range results {
		if opts.validateOnly && r.Err == nil && !requests[i].isRelay() {
			opts.planned[r.Name] = false
		}
	}
	opts.refreshNames = func() error { return m.collisions.refresh(ctx) }
	for _, i := range relays {
		results[i] = m.createTopic(ctx, requests[i], opts)
		if opts.validateOnly && results[i].Err == nil {
			opts.planned[results[i].Name] = true
		}
	}
}

// createBatch validates and writes topics at the same time. It leaves the results of relay topics empty.
func (m *Manager) createBatch(ctx context.Context, requests []CreateRequest, opts createOptions) []CreateResult {
	results := make([]CreateResult, len(requests))
	opts.refreshNames = sync.OnceValue(func() error { return m.collisions.refresh(ctx) })
	defaults := m.settings.Broker().Topics.NumPartitions
	partitions := func(i int) int {
		switch r := &requests[i]; {
		case len(r.Assignment) > 0:
			return len(r.Assignment)
		case r.Partitions == -1:
			return int(defaults)
		default:
			return int(r.Partitions)
		}
	}
	forEachByPartitions(len(requests), partitions, func(i int) {
		if !requests[i].isRelay() {
			results[i] = m.createTopic(ctx, requests[i], opts)
		}
	})
	return results
}

// maxPlannedPartitions limits the partitions of one request that are planned and written at
// the same time. A topic with more partitions is written alone. The request as a whole has no such
// limit, as in Kafka with ZooKeeper.
const maxPlannedPartitions = 10_000

// forEachByPartitions calls do for n topics in parallel. The concurrent calls have at most maxPlannedPartitions partitions together.
// partitions returns the number of partitions of topic i.
func forEachByPartitions(n int, partitions func(i int) int, do func(i int)) {
	room := budget.NewWeighted(maxPlannedPartitions)
	async.ForEach(n, maxParallel, func(i int) {
		weight, _ := room.Acquire(context.Background(), int64(max(partitions(i), 1))) // it fails only when the context ends
		defer room.Release(weight)
		do(i)
	})
}

// maxParallel is how many topics of one request are created or deleted at a time.
const maxParallel = 32
