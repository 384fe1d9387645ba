package commitlog

import (
	"math"
	"sync"
)

// The last stable offset cannot pass Producers.firstUnstable, where the oldest unfinished transaction begins. A transaction is
// unfinished until the high watermark has passed its marker. So firstUnstable must be updated when the high watermark moves.
//
// The update needs the log's mutex mu, which an append holds while it waits for the disk. A goroutine that moves the high watermark
// must not wait that long. So it only sets the flag unstableOutdated, and whoever unlocks mu next makes the update.

// noUnstableOffset means that no transaction holds back the last stable offset.
const noUnstableOffset = math.MaxInt64

// lastStableOffset implements Log.LastStableOffset.
func (p *Producers) lastStableOffset() int64 {
	return max(min(p.offsets.highWatermark.Load(), p.firstUnstable.Load()), p.offsets.start.Load())
}

// updateFirstUnstable computes firstUnstable and openSince from the state. The caller holds mu.
func (p *Producers) updateFirstUnstable() {
	// A follower's high watermark can fall, but the state requires one that does not.
	p.greatestHighWatermark = max(p.greatestHighWatermark, p.offsets.highWatermark.Load())
	first, ok := p.state.FirstUnstableOffset(p.greatestHighWatermark)
	if !ok {
		first = noUnstableOffset
	}
	p.firstUnstable.Store(first)
	since, ok := p.state.OpenSince()
	if !ok {
		since = noOpenTransaction
	}
	p.openSince.Store(since)
	p.unsettledGap.Store(p.state.Gap().Unsettled) // this method also runs whenever the state was replaced
}

// updateStableOffset updates the last stable offset after the high watermark has moved. If another goroutine holds mu, its
// Unlock makes the update instead. Until then the offset is too low; see StableOffsetPending.
func (p *Producers) updateStableOffset() {
	if p.firstUnstable.Load() == noUnstableOffset {
		return
	}
	p.unstableOutdated.Store(true)
	if p.mu.TryLock() {
		p.mu.Unlock() // appenderMutex.Unlock updates the offset
	}
}

// StableOffsetPending reports whether the last stable offset does not consider the current high
// watermark yet, because a change of the log is under way.
func (p *Producers) StableOffsetPending() bool { return p.unstableOutdated.Load() }

// AwaitStableOffset waits until the last stable offset considers the current high watermark. It may wait for the disk.
func (p *Producers) AwaitStableOffset() {
	p.mu.Lock()
	defer p.mu.Unlock() // Unlock updates the offset
}

// appenderMutex is the type of a log's mu. Its Unlock does some extra work: it notifies the log's observer, updates the
// number of producers, and updates the last stable offset for goroutines that did not want to wait for the mutex.
type appenderMutex struct {
	sync.Mutex
	producers *Producers
}

func (m *appenderMutex) Unlock() {
	p := m.producers
	p.status.mayHaveChanged()
	for {
		p.publishState()
		m.Mutex.Unlock()
		// Another goroutine may have set unstableOutdated and found the mutex locked meanwhile. Then do its update, too.
		if !p.unstableOutdated.Load() {
			return
		}
		if !m.Mutex.TryLock() {
			return // the new holder will do it
		}
	}
}

// publishState updates the fields that are read without mu. Loads are cheaper than stores, so it stores only changes.
func (p *Producers) publishState() {
	if n := int32(p.state.Len()); n != p.count.Load() {
		p.count.Store(n)
	}
	if p.unstableOutdated.Load() && p.unstableOutdated.Swap(false) {
		p.updateFirstUnstable()
	}
}
