package copier

import (
	"context"
	"errors"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/backoff"
)

// One TCP connection carries at most the sender's socket buffer in each round trip. Linux allows 4 MiB by default, which is
// 84 MB/s over 50 ms, and Kafka sets much less. A mirror cannot change the source's buffer. So the fetcher of a distant source
// "reads ahead": it takes a partition with a backlog out of its session, and fetches several ranges of it at once (ranges.go),
// over further connections (extra_conns.go). One partition has its "turn" at a time.
//
// This file decides when a fetcher reads ahead. After any trouble, the partition simply returns to the session. That handles all
// errors, quotas and slow stores.

const (
	// minRoundTrip is the distance from which a fetcher tries to read ahead.
	minRoundTrip = 5 * time.Millisecond
	// minBacklogRanges is how many ranges a partition must be behind to get a turn.
	minBacklogRanges = 2
	// longestTurn lets the partitions take turns, and keeps the session's connection from being idle for long.
	longestTurn = time.Minute
	// keepExtraConns is how long the connections wait for another turn.
	keepExtraConns = 10 * time.Second
)

// readAheadWaits are the growing pauses after reading ahead has failed.
var readAheadWaits = backoff.Policy{First: 30 * time.Second, Max: 10 * time.Minute}

// The reasons for a pause, besides errors.
var (
	errNoGain    = errors.New("more connections have not made the copy faster")
	errThrottled = errors.New("a quota of the source limits the copy")
)

// readAhead is what a fetcher knows about reading ahead.
type readAhead struct {
	conns     *extraConns // nil while the fetcher has none
	turn      *turn       // nil between turns
	trial     trial
	notBefore time.Time
	lastPause time.Duration // 0 after a trial with a gain
}

// partitions returns the partition that has its turn, if there is one.
func (a *readAhead) partitions() []*Partition {
	if a.turn == nil {
		return nil
	}
	return []*Partition{a.turn.partition}
}

// isHeld reports whether the fetcher must begin no further range.
func (a *readAhead) isHeld() bool { return time.Now().Before(a.notBefore) }

// holdFor lets the fetcher begin no range for at least this time.
func (a *readAhead) holdFor(d time.Duration) { a.notBefore = later(a.notBefore, time.Now().Add(d)) }

// considerReadAhead gives a partition its turn, if it has a backlog. Call it between turns. part is the largest of a response of the
// session, and bytesPerSecond is the rate of that response. The first call only begins to connect, so the copy never waits for that.
func (f *fetcher) considerReadAhead(ctx context.Context, part *responsePart, bytesPerSecond float64) {
	a := &f.ahead
	p := part.partition
	// A fetch by name would need a check of the topic after each range (identity.go).
	suitsFetcher := f.conn.RoundTrip() >= minRoundTrip && !f.isSlow && !f.conn.FetchesByName()
	isCopying := f.session.members[p.name] == p && !p.awaitsComparison() && !p.appendFailed
	if !suitsFetcher || !isCopying || a.isHeld() {
		return
	}
	d, ok := densityOf(part.RecordBatches)
	if !ok {
		return
	}
	memory := f.copier.spareRangeMemory()
	if a.conns != nil {
		memory = a.conns.rangeMemory
	}
	offsets := d.offsetsIn(f.rangeBytes(memory))
	if offsets == 0 || p.sourceEnd-p.fetchOffset < minBacklogRanges*offsets {
		return
	}
	if a.conns == nil {
		f.connectExtra(ctx, p, memory)
		return
	}
	if isOpen, _ := a.conns.state(); isOpen { // readAhead handles the error
		a.trial.singleRate = bytesPerSecond
		a.turn = newTurn(p, d)
		f.session.remove(p)
	}
}

// connectExtra begins to open the further connections, if the broker has the memory for them.
func (f *fetcher) connectExtra(ctx context.Context, p *Partition, rangeMemory int64) {
	if !f.copier.reserveRanges(rangeMemory) {
		return
	}
	f.ahead.conns = f.copier.openExtraConns(ctx, f.address, p.name.Topic, rangeMemory)
	f.ahead.trial.restart()
	if f.copier.logLimit.Allow() {
		f.copier.logger.Info("a backlog of a distant source is copied over more connections", "address", f.address,
			"connections", extraConnections, "partition", p.name.String(), "round_trip", f.conn.RoundTrip())
	}
}

// closeExtra closes the further connections, if there are any, and frees their memory.
func (f *fetcher) closeExtra() {
	if conns := f.ahead.conns; conns != nil {
		conns.close()
		f.copier.releaseRanges(conns.rangeMemory)
		f.ahead.conns = nil
	}
}

// readAhead does the next step of a turn, and closes connections that are not needed. It waits for no range.
func (f *fetcher) readAhead(ctx context.Context) {
	a := &f.ahead
	if a.conns == nil {
		return
	}
	if a.turn != nil && a.turn.partition.closed.Load() {
		f.closeExtra() // its ranges are of no use
		f.endTurn()
		return
	}
	isOpen, err := a.conns.state()
	if a.turn != nil {
		err = f.continueTurn(ctx)
	}
	if err != nil && ctx.Err() == nil {
		f.pauseReadAhead(err)
	}
	isUnused := isOpen && time.Since(a.conns.usedAt) > keepExtraConns
	isUnwanted := a.isHeld() || f.copier.isOvercommitted()
	if err != nil || a.turn == nil && (isUnused || isUnwanted) {
		f.closeExtra()
		f.endTurn()
	}
}

// pauseReadAhead holds back further ranges for a growing pause, and logs why.
func (f *fetcher) pauseReadAhead(reason error) {
	a := &f.ahead
	if a.isHeld() { // the ranges that were under way may have met the same trouble
		return
	}
	a.lastPause = readAheadWaits.Next(a.lastPause)
	a.holdFor(a.lastPause)
	if f.copier.logLimit.Allow() {
		f.copier.logger.Info("the copy goes on over one connection", "address", f.address, "for", a.lastPause, "reason", reason.Error())
	}
}

// judgeTrial pauses reading ahead if a trial shows no gain.
func (f *fetcher) judgeTrial() {
	a := &f.ahead
	if !a.trial.isOver() {
		return
	}
	if a.trial.hasGained() {
		a.lastPause = 0
	} else {
		f.pauseReadAhead(errNoGain)
	}
	a.trial.restart()
}

// endTurn returns the partition to the session, if one has its turn. The last batches have come over other connections, so the
// session's connection must compare the logs again.
func (f *fetcher) endTurn() {
	t := f.ahead.turn
	f.ahead.turn = nil
	if t == nil || t.partition.closed.Load() {
		return
	}
	p := t.partition
	err := t.appendErr
	if err == nil {
		err = p.expectLastBatch()
	}
	if err != nil {
		f.copier.giveBack(err, p)
		return
	}
	f.session.add(p)
}
