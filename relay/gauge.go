package relay

import (
	"sync"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol/report/relaystatus"
	"github.com/gracchus-mq/gracchus/relay/internal/machine"
)

// memory counts the bytes that all workers of a broker use: to keep track of pending records, and to cache their contents.
type memory struct {
	pending, cached budget.Memory
}

// Budgets returns the usage of the relay's memory and of its semaphores.
func (r *Relay) Budgets() []budget.Usage {
	return []budget.Usage{
		r.memory.pending.Usage("relay"),
		r.memory.cached.Usage("relay_cache"),
		r.semaphores.anySize.Usage("relay_decoders"),
		r.semaphores.large.Usage("relay_large_batches"),
	}
}

// change replaces one worker's share of the totals.
func (m *memory) change(from, to *machine.Counts) {
	m.pending.Add(to.Memory - from.Memory)
	m.cached.Add(to.Cached - from.Cached)
}

// gauge publishes the counts of a worker's state machine to other goroutines.
type gauge struct {
	memory *memory // the broker's totals, which include this gauge's counts

	mu      sync.Mutex
	running bool  // the state machine is loaded, and counts is valid
	err     error // why the last run has ended
	counts  machine.Counts
}

// set publishes the counts after a load or a step.
func (g *gauge) set(c machine.Counts) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.memory.change(&g.counts, &c)
	g.running = true
	g.err = nil
	g.counts = c
}

// countAsHandled is called before the worker appends control records, which store its own state, to the log that it reads.
// Without this call, they would look like unread records of producers until the next call of set.
func (g *gauge) countAsHandled(records int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.counts.HandledOffsets += records
}

// stop clears the counts when the state machine has stopped, and keeps the reason.
func (g *gauge) stop(err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.memory.change(&g.counts, &machine.Counts{})
	g.running = false
	g.err = err
	g.counts = machine.Counts{}
}

// countPending returns the number of pending records in a log that ends at end, and how many of them the
// worker has not read yet. Both are 0 while the state is not loaded.
func (g *gauge) countPending(end int64) (all, unread int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.running {
		return 0, 0
	}
	unread = max(end-g.counts.HandledOffsets, 0)
	return g.counts.Pending() + unread, unread
}

// dedupIDs returns the number of ids that the partition remembers for deduplication.
func (g *gauge) dedupIDs() int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.counts.DedupIDs
}

// report returns the status of a partition whose log ends at end.
func (g *gauge) report(end int64) relaystatus.Partition {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case g.running:
		return g.counts.Report(end, nowMS())
	case g.err != nil:
		return relaystatus.Partition{State: relaystatus.Paused, Error: g.err.Error()}
	}
	return relaystatus.Partition{State: relaystatus.Loading}
}
