package fetch

import "slices"

// A fetch keeps no records while it waits. Before each wait, postpone drops the results, and remembers their partitions. A change
// of a watched partition puts it into the queue of the fetch's partition set, and wakes the fetch, which then calls readChanged.

// startWatching is called before a wait. If the collector has deferred watching, it reads the partitions again, and this time
// watches them. It reports whether the fetch can get its response after all.
func (c *collector) startWatching() (done bool) {
	if !c.defersWatching {
		return false
	}
	c.defersWatching = false
	c.postpone()
	c.readForResponse()
	return c.hasEnough()
}

// postpone drops the results, which are not enough yet, and remembers their partitions. They are
// read again for the response. A full response reads all partitions anyway, so it remembers only the partitions with
// records.
func (c *collector) postpone() {
	for i, index := range c.resultIndexes {
		if c.set.entries[index].partition != nil {
			if watchIsNew := c.set.watch(index); watchIsNew {
				// The partition may have changed between the read and the watch, so report a change.
				const wakesFetch = true
				c.set.Changed(index, wakesFetch)
			}
		}
		if !c.isFullFetch || c.results[i].hasRecords() {
			c.postponed = append(c.postponed, index)
		}
	}
	c.postponed = append(c.postponed, c.throttled...)
	if len(c.postponed) > 2*len(c.set.entries) { // a long wait has read the same partitions often
		slices.Sort(c.postponed)
		c.postponed = slices.Compact(c.postponed)
	}
	c.throttled = c.throttled[:0]
	c.dropResults()
}

// readChanged reads the partitions that have changed, which are those in the set's queue. If they have something to send, it adds the
// results of the postponed partitions. It reports whether the fetch can get its response.
func (c *collector) readChanged() (done bool) {
	if c.isFullFetch {
		return c.readChangedOfFullFetch()
	}
	c.addQueuedResults()
	if !c.hasSomethingToSend() {
		return false
	}
	c.rereadWithPostponed()
	return c.hasEnough()
}

// readChangedOfFullFetch is readChanged for a response that needs every partition. It reads a large set as a whole only when
// the changed and the postponed partitions have shown that there is enough to send.
func (c *collector) readChangedOfFullFetch() (done bool) {
	if len(c.set.entries) <= FewResults { // a change usually ends the wait, so read a small set as a whole at once
		c.readWholeSet()
		return c.hasEnough()
	}
	c.addQueuedResults()
	if !c.hasSomethingToSend() {
		return false
	}
	if !c.hasEnough() {
		c.rereadWithPostponed()
		if !c.hasEnough() { // even with the postponed partitions
			return false
		}
	}
	c.readWholeSet()
	return c.hasEnough() // these are new results, from new reads and in another order, so they are judged anew
}

// rereadWithPostponed replaces the results by a new read of their partitions and of the postponed ones, which count towards minBytes
// too. Merely adding results would not do, because a postponed partition may be in the results already.
func (c *collector) rereadWithPostponed() {
	if len(c.postponed) > 0 {
		c.postpone()
		c.readQueuedAndPostponed()
	}
}
