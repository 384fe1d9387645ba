package replica

import "github.com/gracchus-mq/gracchus/internal/sys/async"

// This file decides how many fetchers fetch from a leader, and moves partitions when that number changes.
//
// A partition keeps its leader epoch when it moves, so nothing fences a request or a response of its old fetcher. A late
// request would show the leader an old offset, and a late response could truncate records that the new fetcher has
// reported. So only the old fetcher's own goroutine moves its partitions, and only between two requests.

// fetcherSizing has the inputs that decide the number of fetchers. fetcherPool.mu guards it.
type fetcherSizing struct {
	setting int // num.replica.fetchers; 0 if it is not set
	dirs    int // log directories
	// others is the largest count of other brokers that this broker has seen. It never falls, so that no partition
	// changes its fetcher in the middle of a fail-over.
	others int
}

// perLeader returns the value of num.replica.fetchers that is in force. The default follows from the host's size (sizes) and
// from the number of other brokers.
func (c fetcherSizing) perLeader(sizes Sizes) int {
	if c.setting == 0 {
		return sizes.Fetchers(c.others)
	}
	return c.setting
}

// perDirectory returns how many fetchers may replicate from one leader to one log directory. It divides perLeader among the
// directories, and rounds up.
func (c fetcherSizing) perDirectory(sizes Sizes) int {
	return (c.perLeader(sizes)-1)/max(c.dirs, 1) + 1
}

// SetFetchers applies num.replica.fetchers. With 0, the number is derived from the host's size.
func (r *Replicas) SetFetchers(n int) {
	r.fetchers.recount(func(c *fetcherSizing) { c.setting = n })
}

// FetchersPerLeader returns the value of num.replica.fetchers that is in force. It requires Config.Peers.
func (r *Replicas) FetchersPerLeader() int {
	pool := r.fetchers
	pool.mu.Lock()
	defer pool.mu.Unlock()
	return pool.sizing.perLeader(pool.sizes)
}

// noteBrokers tells the fetchers how many brokers the cluster has.
func (pool *fetcherPool) noteBrokers(n int) {
	pool.recount(func(c *fetcherSizing) { c.others = max(c.others, n-1) })
}

// recount applies change to pool.sizing. If that changes the number of fetchers, it tells each fetcher to redistribute
// its partitions.
func (pool *fetcherPool) recount(change func(*fetcherSizing)) {
	if pool == nil { // Replicas that have no connections to other brokers have no fetchers
		return
	}
	pool.mu.Lock()
	defer pool.mu.Unlock()
	change(&pool.sizing)
	limit := pool.sizing.perDirectory(pool.sizes) // the most fetchers for a "group": one leader and one log directory
	if limit == pool.maxPerGroup {
		return
	}
	pool.maxPerGroup = limit
	for f := range pool.all() {
		f.mustRedistribute.Store(true)
		async.Signal(f.wakeup)
	}
}

// redistribute assigns the partitions of a fetcher anew. Its own goroutine calls it, while no request is under way.
func (f *fetcher) redistribute() {
	// Move nothing while a "remote start" is under way, because no other fetcher must get its log. A remote start advances a log
	// past its records in tiered storage, while the partition waits in f.delays. f.mustRedistribute stays set, so the fetcher
	// tries again later.
	for fp := range f.delays.dueAt {
		if fp.remoteStart != nil {
			return
		}
	}
	f.pool.mu.Lock()
	defer f.pool.mu.Unlock()
	f.mustRedistribute.Store(false)
	assigned := f.assignments()
	// Take all of f's partitions out of f.counts first, so that they are placed as if they were new.
	for p := range assigned {
		f.counts.remove(p.tp.Topic)
	}
	for p, a := range assigned {
		// choose spreads each topic evenly over the fetchers of f.group.
		to := f.pool.choose(f.group, p.tp.Topic)
		to.counts.add(p.tp.Topic)
		p.fetcher = to
		if to != f {
			f.queueChange(p, assignment{}) // an empty assignment takes the partition away
			to.queueChange(p, a)
		}
	}
}

// assignments returns the partitions that a fetcher will have once it has applied its pending changes.
func (f *fetcher) assignments() map[*Partition]assignment {
	assigned := make(map[*Partition]assignment, len(f.partitions))
	for p, fp := range f.partitions {
		assigned[p] = assignment{role: fp.role, wasFetched: true}
	}
	f.changesMu.Lock()
	defer f.changesMu.Unlock()
	for p, a := range f.changes {
		if a.role == nil { // the change takes the partition away
			delete(assigned, p)
		} else {
			assigned[p] = a
		}
	}
	return assigned
}
