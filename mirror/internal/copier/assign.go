package copier

import (
	"context"

	"github.com/gracchus-mq/gracchus/mirror/internal/source"
)

// This file creates and removes the fetchers, and passes partitions to them through their inboxes. A partition that gets no
// fetcher is tried again later (giveBack).

// route identifies a fetcher.
type route struct {
	address string
	isSlow  bool // the fetcher is for partitions that the source reads from tiered storage
}

// assign hands partitions to the fetchers of their leaders. It returns the fetchers that are new.
func (c *Copier) assign(ctx context.Context, client *source.Client, due []*Partition) (created []*fetcher) {
	if len(due) == 0 {
		return nil
	}
	metadata, err := client.Metadata(ctx, topicsOf(due))
	if err != nil {
		if ctx.Err() == nil {
			c.giveBack(err, due...)
		}
		return nil
	}
	byRoute := map[route][]*Partition{}
	for _, p := range due {
		leader, err := p.sourceLeader(metadata)
		if err != nil {
			c.giveBack(err, p)
			continue
		}
		// This metadata is newer than what the partition has from the periodic refresh.
		p.newestEpoch.Store(leader.Epoch)
		p.replaced.Store(false)
		to := route{address: leader.Address, isSlow: p.isSlow()}
		byRoute[to] = append(byRoute[to], p)
	}
	return c.fillInboxes(byRoute)
}

// fillInboxes adds partitions to the inboxes of their fetchers. It returns the fetchers that it had to create.
func (c *Copier) fillInboxes(byRoute map[route][]*Partition) (created []*fetcher) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for to, partitions := range byRoute {
		f := c.fetchers[to]
		if f == nil {
			f = newFetcher(c, to)
			c.fetchers[to] = f
			created = append(created, f)
		}
		for _, p := range partitions {
			p.progress.setFetcherActivity(&f.activity)
		}
		f.inbox = append(f.inbox, partitions...)
	}
	return created
}

// takeInbox returns the partitions that were assigned to a fetcher since the last call. idle says that the fetcher has no
// partitions now. An idle fetcher that gets no new ones is removed from the Copier, and hasWork is false.
func (c *Copier) takeInbox(f *fetcher, idle bool) (added []*Partition, hasWork bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	added = f.inbox
	f.inbox = nil
	if idle && len(added) == 0 {
		delete(c.fetchers, f.route)
		return nil, false
	}
	return added, true
}

// retire removes a fetcher that has failed, and returns the partitions that were still in its inbox.
func (c *Copier) retire(f *fetcher) []*Partition {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.fetchers, f.route)
	return f.inbox
}
