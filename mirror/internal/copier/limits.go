package copier

import (
	"context"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/security/quota"
)

// minRangeMemory is the least memory for each connection that reads ahead. Smaller ranges would wait for round trips most of the time.
const minRangeMemory = 4 << 20

// Limits are shared by all copiers of a broker. The fetchers' sessions get their memory first. A fetcher reads ahead only with the
// rest, and frees it when more fetchers start.
type Limits struct {
	MemoryBytes int64              // for all responses; one batch may exceed a fetcher's share
	Rate        *quota.Replication // limits the copied bytes per second
	Producers   *pacing.Producers  // says whether this broker has active producers, for which the fetchers pause

	running        atomic.Int64     // the number of running fetchers
	readAheadBytes atomic.Int64     // the memory that fetchers have reserved for ranges
	shortages      budget.Shortages // counts the responses that MemoryBytes has limited
}

// Usage reports the usage of MemoryBytes.
func (l *Limits) Usage(name string) budget.Usage {
	return l.shortages.Usage(name, l.MemoryBytes, min(l.wantedBytes(), l.MemoryBytes))
}

// wantedBytes counts each running fetcher with the largest response that it may ask for, and adds the memory for ranges.
func (l *Limits) wantedBytes() int64 { return l.running.Load()*responseBytes + l.readAheadBytes.Load() }

func (l *Limits) isOvercommitted() bool { return l.wantedBytes() > l.MemoryBytes }

// sessionMemory returns the largest response that a running fetcher may ask for in its session.
func (l *Limits) sessionMemory() int64 {
	share := (l.MemoryBytes - l.readAheadBytes.Load()) / l.running.Load()
	return min(max(share, minFetchBytes), responseBytes)
}

// spareRangeMemory returns how much memory each connection that reads ahead should ask for with reserveRanges.
func (l *Limits) spareRangeMemory() int64 {
	share := (l.MemoryBytes - l.wantedBytes()) / extraConnections
	return min(max(share, minRangeMemory), responseBytes)
}

// reserveRanges reserves this much memory for each of a fetcher's further connections, if it is free.
func (l *Limits) reserveRanges(rangeMemory int64) bool {
	l.readAheadBytes.Add(extraConnections * rangeMemory)
	if l.isOvercommitted() {
		l.releaseRanges(rangeMemory)
		l.shortages.CountRefusal()
		return false
	}
	return true
}

func (l *Limits) releaseRanges(rangeMemory int64) {
	l.readAheadBytes.Add(-extraConnections * rangeMemory)
}

// giveWay counts bytes that were received or appended, and pauses for this broker's producers.
func (l *Limits) giveWay(ctx context.Context, pacer *pacing.Pacer, bytes int) {
	pacer.GiveWay(ctx, l.Producers, &pacing.Transfer, pacing.Work{Bytes: bytes})
}
