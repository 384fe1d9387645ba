package storage

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// This file keeps the offset limits (see commitlog.Limit) ahead of the logs that are being written. A log's "headroom" is the
// distance from its end to a new limit. A large headroom needs few writes, and a small one keeps the gap after a power failure small.
// So it follows the rate of the log.

const (
	// limitCheckInterval is how often the rates are measured.
	limitCheckInterval = 5 * time.Second
	// headroomIntervals is the number of such intervals that a headroom lasts. The limit is renewed before half of them
	// are over, so a slow disk has 20 s for that.
	headroomIntervals = 8
	minOffsetHeadroom = 10_000
	// idleBeforeNoLimit is the time without an append after which a log is synced, and needs no limit. A power failure then
	// provably costs it nothing. But its next record waits for a write of the file.
	idleBeforeNoLimit = 4 * time.Minute
	// minSpareLines is the least value of offsetLimits.spareLines after a rewrite.
	minSpareLines = 1000
)

// offsetLimits stores the offset limits of one directory's logs. It implements commitlog.LimitStore.
type offsetLimits struct {
	dir    *directory
	doubts *Doubts

	asked   partitionList // these logs have asked for a higher limit
	request chan struct{} // wakes run

	// mu guards the fields below, and is held while the file is written. It is no mutex, because a wait for a mutex would stop
	// the simulated clock of tests.
	mu       *budget.Slots
	entries  map[*partitionLog]*limitEntry
	stale    map[protocol.TopicPartition]bool // the file has an entry for these partitions, whose logs are gone
	outdated bool                             // the file must be rewritten
	// spareLines is how many lines may be appended to the file before it is rewritten. It is 0 until this process has written the
	// file, because a crash may have left an incomplete line.
	spareLines int
}

// limitEntry is the state of a log that has a limit, or has asked for one.
type limitEntry struct {
	limit        int64 // as in the file; 0 if it has no entry yet
	headroom     int64
	lastAppendAt time.Time
	hasGrown     bool // the log has got records since the limit was set
	isIdle       bool // the log is synced, and its entry can go
}

// RenewSoon is commitlog.LimitStore.RenewSoon.
func (o *offsetLimits) RenewSoon(tp protocol.TopicPartition) {
	o.asked.add(tp)
	async.Signal(o.request)
}

// Renew is commitlog.LimitStore.Renew.
func (o *offsetLimits) Renew(tp protocol.TopicPartition, upTo int64) {
	o.mu.Take()
	defer o.mu.Release()
	pl := o.dir.table.getInDir(o.dir, tp)
	if pl == nil || pl.log.Limit().CoveredEnd() >= upTo { // the previous holder of mu may have done the work
		return
	}
	o.asked.add(tp)
	o.updateLocked()
}

// remove drops the entry of a log that has left the directory.
func (o *offsetLimits) remove(pl *partitionLog) {
	o.mu.Take()
	defer o.mu.Release()
	if o.entries[pl] != nil {
		delete(o.entries, pl)
		o.stale[pl.tp] = true
		o.outdated = true
	}
}

// removeStale writes the file if it has an entry for an earlier log of tp. That entry must not be applied to a new log.
func (o *offsetLimits) removeStale(tp protocol.TopicPartition) error {
	o.mu.Take()
	defer o.mu.Release()
	if !o.stale[tp] {
		return nil
	}
	return o.rewrite()
}

func (o *offsetLimits) run(ctx context.Context) {
	ticker := time.NewTicker(limitCheckInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-o.request:
		case now := <-ticker.C:
			idle := o.measure(now)
			o.syncIdle(ctx, idle)
		}
		o.update()
	}
}

// measure adapts the headrooms to the rates of the last interval. It returns the logs that need no limit any more.
func (o *offsetLimits) measure(now time.Time) (idle []*partitionLog) {
	o.mu.Take()
	defer o.mu.Release()
	for pl, e := range o.entries {
		appended := pl.log.Limit().TakeAppended()
		if appended > 0 {
			e.lastAppendAt = now
			e.hasGrown = true
		}
		// The headroom shrinks slowly, so that it is still there for a producer that writes in bursts.
		e.headroom = max(headroomFor(appended), e.headroom-e.headroom/10)
		// One rewrite renews the limits of all logs, shortly before the first of them would ask.
		left := e.limit - pl.log.EndOffset()
		isLow := e.hasGrown && left < e.headroom*5/8
		if isLow || left > 2*e.headroom {
			o.outdated = true
		}
		if now.Sub(e.lastAppendAt) >= idleBeforeNoLimit || !pl.log.Limit().IsNeeded() {
			idle = append(idle, pl)
		}
	}
	return idle
}

func headroomFor(appended int64) int64 { return max(minOffsetHeadroom, headroomIntervals*appended) }

// syncIdle syncs logs, so that their entries can go. There may be thousands, so it renews the limits of other logs in between.
func (o *offsetLimits) syncIdle(ctx context.Context, idle []*partitionLog) {
	for _, pl := range idle {
		select {
		case <-ctx.Done():
			return
		case <-o.request:
			o.update()
		default:
		}
		// A log that cannot be synced keeps its limit. If the disk has failed, its directory reports that.
		if err := pl.log.Flusher.Sync(pl.log.EndOffset()); err == nil {
			o.markIdle(pl)
		}
	}
}

func (o *offsetLimits) markIdle(pl *partitionLog) {
	o.mu.Take()
	defer o.mu.Release()
	if e := o.entries[pl]; e != nil {
		e.isIdle = true
		o.outdated = true
	}
}

func (o *offsetLimits) update() {
	o.mu.Take()
	defer o.mu.Release()
	o.updateLocked()
}

// updateLocked stores new limits for the logs that have asked, and rewrites the file if it is outdated. If the disk is full, the
// logs are synced instead (see commitlog.Limit.Cover), and the next interval tries again.
func (o *offsetLimits) updateLocked() {
	asking := o.takeAsking()
	if len(asking) == 0 && !o.outdated || !o.dir.online() {
		return
	}
	var err error
	if o.outdated || len(asking) > o.spareLines {
		err = o.rewrite()
	} else { // a rewrite for each of many new logs would take quadratic time
		o.spareLines -= len(asking)
		err = o.store(asking, o.dir.appendLimits)
	}
	if err != nil && o.dir.online() && !vfs.IsNoSpace(err) {
		o.dir.logger.Error("cannot store the offset limits; the logs are synced instead", "dir", o.dir.path, "err", err)
	}
}

// takeAsking returns the logs that have asked for a higher limit, each once. The caller holds mu.
func (o *offsetLimits) takeAsking() []*partitionLog {
	asking := map[*partitionLog]bool{}
	for _, tp := range o.asked.take() {
		pl := o.dir.table.getInDir(o.dir, tp)
		if pl == nil {
			continue
		}
		if o.entries[pl] == nil {
			o.entries[pl] = &limitEntry{}
		}
		e := o.entries[pl]
		e.hasGrown = true
		e.lastAppendAt = time.Now()
		asking[pl] = true
	}
	return slices.Collect(maps.Keys(asking))
}

// rewrite gives all logs with an entry their next limit. The caller holds mu.
func (o *offsetLimits) rewrite() error {
	o.outdated = true // until it has succeeded
	// The old limits are the evidence for the doubts, so these must be durable first.
	if err := o.doubts.saveIfFileLacksDoubt(o.dir); err != nil {
		return err
	}
	if err := o.store(slices.Collect(maps.Keys(o.entries)), o.dir.writeLimits); err != nil {
		return err
	}
	clear(o.stale)
	o.outdated = false
	o.spareLines = max(minSpareLines, len(o.entries))
	return nil
}

// store passes the next limits of logs to write, and then lets the logs use them. The caller holds mu.
func (o *offsetLimits) store(logs []*partitionLog, write func([]checkpointEntry) error) error {
	next := make([]checkpointEntry, len(logs))
	for i, pl := range logs {
		next[i] = checkpointEntry{tp: pl.tp, offset: o.entries[pl].nextLimit(pl)}
	}
	if err := write(next); err != nil {
		o.outdated = true
		return err
	}
	for i, pl := range logs {
		o.apply(pl, next[i].offset)
	}
	return nil
}

// nextLimit returns the limit to store, or 0 if the log needs none. If that is lower than the present one, the log stops using
// the difference at once.
func (e *limitEntry) nextLimit(pl *partitionLog) int64 {
	appended := pl.log.Limit().Appended()
	e.headroom = max(e.headroom, headroomFor(appended))
	wanted := pl.log.EndOffset() + e.headroom
	switch {
	case e.hasGrown || appended > 0:
	case e.isIdle:
		wanted = 0
	default: // a higher limit would only make the gap larger
		wanted = min(wanted, e.limit)
	}
	if wanted >= e.limit {
		return wanted
	}
	return pl.log.Limit().Lower(wanted)
}

// apply lets a log use a limit that is in the file. The caller holds mu.
func (o *offsetLimits) apply(pl *partitionLog, limit int64) {
	e := o.entries[pl]
	e.limit = limit
	e.hasGrown = false
	e.isIdle = false
	pl.log.Limit().Set(limit, limit-e.headroom/2)
	if limit == 0 {
		delete(o.entries, pl)
	}
}
