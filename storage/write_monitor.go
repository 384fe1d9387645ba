package storage

import (
	"log/slog"
	"sync/atomic"
	"time"
)

const (
	// A write that takes slowWrite or longer is logged as slow. A directory hangs if none of its pending writes has completed
	// for this long.
	slowWrite = time.Second
	// slowLogInterval is the shortest time between two log messages about slow writes of a directory.
	slowLogInterval = 10 * time.Second
	// recoveryTime is how long a stalled directory must work without hanging before it is used again.
	recoveryTime = 5 * time.Second
)

// writeMonitor watches the operations that change a log directory, to notice a disk on which they neither complete nor fail.
// Such a disk must delay only its own partitions. So code that serves several directories checks Hangs, and does not get stuck
// on this one.
//
// A stall ends when the directory has not hung for recoveryTime, or for gracchus.log.dir.stall.timeout.ms if that is shorter.
//
// Any goroutine may call the methods begin and end, but only one calls update.
type writeMonitor struct {
	slots   writeSlots   // limits the operations that run at once, and counts the pending and the ended ones
	slow    atomic.Int64 // number of slow operations since the last log message
	longest atomic.Int64 // the longest of them, in nanoseconds

	hanging atomic.Bool
	stalled atomic.Bool

	// Used by update only.
	lastEnded       int64     // the number of ended operations at the previous call
	noProgressSince time.Time // since when operations are pending and none has ended; zero: none is pending
	lastHung        time.Time // when the directory last hung
	lastSlowLog     time.Time
}

type pendingWrite struct {
	slot  *writeSlot
	begun time.Time
}

// begin starts an operation. It waits if all slots are taken.
func (p *writeMonitor) begin() pendingWrite {
	slot := p.slots.take()
	return pendingWrite{slot, time.Now()}
}

// end returns how long the operation has taken.
func (p *writeMonitor) end(w pendingWrite) (took time.Duration) {
	p.slots.release(w.slot)
	took = time.Since(w.begun)
	if took >= slowWrite {
		p.slow.Add(1)
		p.raiseLongest(int64(took))
	}
	return took
}

func (p *writeMonitor) raiseLongest(took int64) {
	for {
		longest := p.longest.Load()
		if took <= longest || p.longest.CompareAndSwap(longest, took) {
			return
		}
	}
}

// update is called regularly. It returns true if the directory has just stalled or recovered.
// The directory stalls when no pending operation has completed for timeout, or never if timeout is 0.
func (p *writeMonitor) update(now time.Time, timeout time.Duration) (changed bool) {
	pending, ended := p.slots.count()
	switch {
	case pending == 0:
		p.noProgressSince = time.Time{}
	case ended != p.lastEnded || p.noProgressSince.IsZero():
		p.noProgressSince = now // an operation has ended, or the first ones have begun, since the last call
	}
	p.lastEnded = ended
	var withoutProgress time.Duration
	if !p.noProgressSince.IsZero() {
		withoutProgress = now.Sub(p.noProgressSince)
	}
	hangs := withoutProgress >= slowWrite
	p.hanging.Store(hangs)
	if hangs {
		p.lastHung = now
	}
	wasStalled := p.stalled.Load()
	timedOut := timeout > 0 && withoutProgress >= timeout
	notYetRecovered := wasStalled && now.Sub(p.lastHung) < min(recoveryTime, timeout)
	stalled := timedOut || notYetRecovered
	p.stalled.Store(stalled)
	return stalled != wasStalled
}

// logSlow logs the slow writes since the last message, at most once in slowLogInterval.
func (p *writeMonitor) logSlow(now time.Time, logger *slog.Logger, dir string) {
	if p.slow.Load() == 0 || now.Sub(p.lastSlowLog) < slowLogInterval {
		return
	}
	p.lastSlowLog = now
	writes := p.slow.Swap(0)
	longest := time.Duration(p.longest.Swap(0))
	logger.Warn("slow writes to a log directory", "dir", dir, "writes", writes, "longest", longest.Round(time.Millisecond))
}

// Path, Hangs and Stalled implement commitlog.Disk.
func (d *directory) Path() string { return d.path }

// Hangs reports whether the directory hangs.
func (d *directory) Hangs() bool { return d.writes.hanging.Load() }

// Stalled reports whether the directory is stalled.
func (d *directory) Stalled() bool { return d.writes.stalled.Load() }
