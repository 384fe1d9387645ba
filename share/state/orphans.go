package state

import (
	"context"

	"github.com/gracchus-mq/gracchus/protocol"
)

// An "orphan" is the state of a share-partition whose topic has been deleted. This file finds out which topics have states, and
// deletes the orphans.

// DeleteOrphans deletes the states of topics that no longer exist. It asks ZooKeeper, because this broker may have
// missed a deletion, and may not know all topics yet.
func (c *Coordinator) DeleteOrphans(ctx context.Context) {
	var unknown []Key
	view := c.view.Snapshot()
	for e := range c.states.Entries() {
		key := e.Lock().key
		e.Unlock()
		if _, known := view.TopicByID(key.TopicID); !known {
			unknown = append(unknown, key)
		}
	}
	if len(unknown) == 0 {
		return
	}
	ids, err := c.cfg.TopicIDs(ctx)
	if err != nil {
		if ctx.Err() == nil {
			c.cfg.Logger.Warn("cannot find out whether the topics of share-partitions exist", "err", err)
		}
		return
	}
	deleted := 0
	for _, key := range unknown {
		if !ids[key.TopicID] {
			deleted++
			c.Handle(&Request{Op: OpDelete, Key: key, Respond: func(Result) {}}) // the next round repeats what fails
		}
	}
	if deleted > 0 {
		c.cfg.Logger.Info("removing the state of share-partitions whose topics were deleted", "share-partitions", deleted)
	}
}

// Topics returns the partitions of __share_group_state that this broker has loaded, and the topics that have a state in
// them.
func (c *Coordinator) Topics() (loaded []int32, ids map[protocol.TopicID]bool) {
	ids = map[protocol.TopicID]bool{}
	for number, p := range c.states.Partitions() {
		if p.Loading() {
			continue
		}
		for _, e := range p.Entries() {
			key := e.Lock().key
			ids[key.TopicID] = true
			e.Unlock()
		}
		if isStillLed(p) { // otherwise the entries may have been incomplete
			loaded = append(loaded, number)
		}
	}
	return loaded, ids
}

// isStillLed reports whether this broker still leads a loaded partition. Get returns an error for every key of a partition that
// the broker has given up, so the lookup of an arbitrary key gives the answer.
func isStillLed(p *partition) bool {
	_, err := p.Get("")
	return err == nil
}
