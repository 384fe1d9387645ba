package state

import (
	"context"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
)

// This file keeps the log of __share_group_state short. The log's start can move only up to the oldest snapshot that is still
// needed.

// maintain periodically deletes the states of deleted topics and rewrites old snapshots, until ctx ends. Both let the
// start of the log move forward.
func (c *Coordinator) maintain(ctx context.Context) {
	async.Every(ctx, c.cfg.ColdSnapshotInterval, func(time.Time) {
		c.DeleteOrphans(ctx)
		for _, p := range c.states.Partitions() {
			c.rewriteOld(p)
		}
	})
}

// rewriteOld writes a new snapshot of each state whose last write has failed, or whose snapshot is old. The age of a snapshot is
// the number of records from it to the log's end.
func (c *Coordinator) rewriteOld(p *partition) {
	_, end, err := c.log.Bounds(p.Number)
	if err != nil || p.Loading() { // the next round tries again
		return
	}
	entries := p.Entries()
	usualMaxAge := c.maxSnapshotAge(entries)
	for _, e := range entries {
		var fx effects
		m, now := e.Begin()
		maxAge := usualMaxAge
		if m.isLarge() { // rewriting a large state is expensive, so its snapshot may be some records older
			const batchesPerExtraRecord = 16
			maxAge += int64(m.batches.count / batchesPerExtraRecord)
		}
		isOld := m.exists && end-m.snapshotOffset > maxAge
		lastWriteFailed := m.logMayDiffer || m.writeToRepeat != nil
		if !m.dead && (isOld || lastWriteFailed) { // a dead state machine is being removed
			m.rewrite(now, &fx)
		}
		e.End(&fx)
	}
}

// maxSnapshotAge returns the age above which a snapshot is old. Each rewrite makes all other snapshots older. So the limit is higher
// than the number of records that a rewrite of all states appends. Otherwise an idle partition would rewrite for ever.
func (c *Coordinator) maxSnapshotAge(entries []*entry) int64 {
	const recordsPerWrite = 2 // at most a snapshot and an update
	age := int64(c.cfg.UpdatesPerSnapshot)
	for _, e := range entries {
		m := e.Lock()
		parts := m.batches.count / c.limits.batchesPerPart // the further records of a large snapshot
		e.Unlock()
		age += int64(recordsPerWrite + parts)
	}
	return age
}

// trimLogAfterSnapshot moves the start of the log after the state of largeEntry has written a large snapshot. Such snapshots make
// the log grow fast, and a new coordinator must read all of it, so this work does not wait for the next round of maintain.
func (c *Coordinator) trimLogAfterSnapshot(ctx context.Context, largeEntry *entry, snapshot finishedSnapshot) {
	entries := largeEntry.Partition.Entries()
	for _, e := range entries {
		var fx effects
		m, now := e.Begin()
		if e != largeEntry && m.exists && !m.dead {
			m.rewriteIfSnapshotsPileUp(now, snapshot, len(entries), &fx)
		}
		e.End(&fx)
	}
	if async.Sleep(ctx, time.Second) == nil { // the pause lets the rewrites finish
		c.states.AdvanceLogStart(largeEntry.Partition)
	}
}

// rewriteIfSnapshotsPileUp is called when another state has written a large snapshot. Such snapshots pile up in the log, because
// nothing after this state's own snapshot can be deleted. The method adds up their sizes, counted in batches, and rewrites this
// state when the sum reaches a threshold. stateCount is the number of states in the log.
func (m *machine) rewriteIfSnapshotsPileUp(now time.Time, otherSnapshot finishedSnapshot, stateCount int, fx *effects) {
	if otherSnapshot.reason == forRewrite || otherSnapshot.batchCount == 0 { // a rewrite must not cause further rewrites
		return
	}
	m.sinceSnapshot.otherStatesBatches += int(otherSnapshot.batchCount)
	// Rewrites should cost little compared with the snapshots that cause them. One large snapshot can cause a rewrite of every state,
	// so the pile must outweigh the fixed cost of them all, plus twice this state's size. For example, among 1,000 states, one with 50
	// batches is rewritten when 16,100 batches have piled up.
	const fixedCostInBatches = 16
	threshold := fixedCostInBatches*stateCount + 2*m.batches.count
	if m.sinceSnapshot.otherStatesBatches >= threshold {
		m.rewrite(now, fx)
	}
}
