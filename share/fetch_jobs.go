package share

import (
	"slices"
)

// applyPrefetch applies the settings of a job queue to a prepared fetch. The caller holds the session's lock.
func (f *fetch) applyPrefetch(p *prefetch) {
	f.prefetch = p
	if f.session.client.fetchesRoundRobin {
		// The client fetches from one broker at a time. A long wait here would keep it from the brokers that have records.
		brokers := len(f.session.manager.cfg.View.Snapshot().Brokers())
		f.limits.MaxWait = min(f.limits.MaxWait, p.roundRobin.begin(brokers, f.began))
	}
	if p.rules.Prefetch != 0 || p.rules.OrderByKey { // these rules could keep the member from ever getting MinBytes
		f.limits.MinBytes = 1
	}
	if len(p.rules.TopicPriority) > 0 {
		sortByPriority(f.parts, p.rules.TopicPriority, f.session.rotation)
	}
}

// acquireJobs acquires records of a job queue, within the member's prefetch. Topics can have priorities, and the partitions of
// one priority form a "level". A response has records of only one level, because clients may reorder its topics.
func (f *fetch) acquireJobs() {
	prefetch := f.prefetch
	prefetch.mu.Lock()
	defer prefetch.mu.Unlock()
	limits := prefetch.narrow(f.limits, f.session.manager.now())
	for rest := f.parts; len(rest) > 0 && !prefetch.atLimit; {
		level := rest[:levelLength(rest, prefetch.rules.TopicPriority)]
		rest = rest[len(level):]
		awaitedCoordinator := f.acquireFrom(level, &limits)
		if f.records > 0 {
			prefetch.pace.Delivered(f.records, f.session.manager.now()) // an automatic prefetch follows the member's speed
			return
		}
		if len(rest) == 0 {
			return
		}
		// Do not go on to a lower priority if this level may have records in a moment. That is the case if it was waiting for the share
		// coordinator during acquireFrom, or if it is waiting now.
		if awaitedCoordinator || slices.ContainsFunc(level, waitsBriefly) {
			f.withheld = true
			return
		}
	}
}

// waitsBriefly reports whether a share-partition has recently begun to wait for tiered storage or for the share coordinator.
func waitsBriefly(p *partition) bool { return p.finder.downloadWait.isShort() || p.awaitsCoordinator() }
