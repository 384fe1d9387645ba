package catalog

import (
	"context"
	"sync"
	"time"

	"github.com/gracchus-mq/gracchus/cluster"
	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/telemetry/loglimit"
)

const (
	// fetchWait is how long a leader may hold a fetch that has no records. A newly followed partition may have to wait that
	// long for its first fetch.
	fetchWait = 500 * time.Millisecond
	// fetchBackoff is how long a partition is not fetched after an error.
	fetchBackoff = 200 * time.Millisecond
	// emptyFetchInterval is the least time from the start of a fetch without progress to the next fetch from that leader.
	emptyFetchInterval = fetchBackoff / 4
)

// consumer fetches the partitions of __remote_log_metadata that this broker needs, with one goroutine for each of their leaders.
// A partition is "followed" from the first call of follow for it. Only followed partitions are fetched.
type consumer struct {
	cfg      Config
	topics   *topicFinder
	tasks    async.Group
	start    sync.Once     // starts the goroutine of startFetchers
	wake     chan struct{} // makes startFetchers look for leaders without a goroutine
	fetchers sync.Map      // the set of the leaders that have a goroutine
	warnings loglimit.Limit
}

func newConsumer(cfg Config, topics *topicFinder) *consumer {
	return &consumer{cfg: cfg, topics: topics, wake: make(chan struct{}, 1), warnings: loglimit.Limit{Max: 5}}
}

// follow returns the partition with this index, and makes sure that it is fetched.
func (c *consumer) follow(t *metadataTopic, index int32) *metadataPartition {
	slot := &t.partitions[index]
	if slot.Load() == nil {
		const firstOffset = 0
		added := slot.CompareAndSwap(nil, newMetadataPartition(index, firstOffset))
		if added {
			c.start.Do(func() { c.tasks.Go(c.startFetchers) })
			async.Signal(c.wake)
		}
	}
	return slot.Load()
}

// ledPartition is a followed partition that has a leader.
type ledPartition struct {
	*metadataPartition
	state *cluster.Partition
}

// byLeader returns the current topic, and its followed partitions by the broker id of their leader.
func (c *consumer) byLeader() (*metadataTopic, map[int32][]ledPartition) {
	t := c.topics.current()
	snapshot := c.cfg.View.Snapshot()
	if t == nil {
		return nil, nil
	}
	leaders := map[int32][]ledPartition{}
	for i := range t.partitions {
		if m := t.partitions[i].Load(); m != nil {
			if state, ok := snapshot.Partition(m.tp); ok && state.Leader >= 0 {
				leaders[state.Leader] = append(leaders[state.Leader], ledPartition{m, state})
			}
		}
	}
	return t, leaders
}

// startFetchers gives each leader a goroutine, until ctx ends.
func (c *consumer) startFetchers(ctx context.Context) {
	for ctx.Err() == nil {
		viewChanged := c.cfg.View.Snapshot().Replaced()
		_, leaders := c.byLeader()
		for leader := range leaders {
			if _, hasGoroutine := c.fetchers.LoadOrStore(leader, true); !hasGoroutine {
				c.tasks.Go(func(ctx context.Context) { c.fetchFrom(ctx, leader) })
			}
		}
		select {
		case <-viewChanged:
		case <-c.wake:
		case <-ctx.Done():
		}
	}
}

// fetchFrom fetches from a broker for as long as it leads a followed partition.
func (c *consumer) fetchFrom(ctx context.Context, leader int32) {
	// The broker may become a leader again just before its entry in c.fetchers is deleted, and startFetchers would then skip it.
	// Therefore wake startFetchers after the deletion (deferred calls run in reverse order).
	defer async.Signal(c.wake)
	defer c.fetchers.Delete(leader)
	for ctx.Err() == nil {
		t, leaders := c.byLeader()
		if len(leaders[leader]) == 0 {
			return
		}
		began := time.Now()
		progress := c.fetch(ctx, t, leader, leaders[leader])
		if !progress { // avoid a busy loop: with a quota or an error, the leader responds at once
			_ = async.Sleep(ctx, emptyFetchInterval-time.Since(began)) // the loop checks ctx
		}
	}
}
