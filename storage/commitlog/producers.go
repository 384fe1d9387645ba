package commitlog

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
)

// noOpenTransaction is the value of openSince if no transaction is open.
const noOpenTransaction int64 = math.MaxInt64

// Producers is the part of a log that tracks idempotent and transactional producers. It keeps their state in step with the
// batches, and stores it in snapshots. It also knows where the oldest unfinished transaction begins, which limits the last stable offset.
//
// A transaction is "open" until its marker is appended. It is "unfinished" for longer: until the high watermark has passed that marker.
type Producers struct {
	*core
	// oldProducerIDBound returns how many producer ids this cluster had handed out before it first mirrored another cluster. Only
	// those ids can clash with the ids in mirrored batches. It may be nil.
	oldProducerIDBound func() int64

	// Guarded by mu.
	state                 producerstate.State
	snapshots             snapshots
	greatestHighWatermark int64      // state needs a high watermark that never falls, but a follower's can; at most the end offset
	successor             *Producers // after a move to another log directory, the new log has the state; otherwise nil

	// These summarize p.state for readers that must not wait for mu.
	firstUnstable    atomic.Int64           // where the oldest unfinished transaction begins (below the end offset), or noUnstableOffset
	unstableOutdated atomic.Bool            // firstUnstable does not consider the current high watermark yet
	count            atomic.Int32           // the number of producers
	openSince        atomic.Int64           // see OpenSince; noOpenTransaction if none is open
	unsettledGap     atomic.Bool            // see HasUnsettledGap
	blanks           atomic.Pointer[blanks] // nil if the log has had no gap
}

// All returns copies of the states of all producers, in no order.
func (p *Producers) All() []producerstate.Producer {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state.Producers()
}

// Has removes mirrored batches from the producer's state, and then reports whether the log still knows the producer's next sequence
// number. Such batches come from another cluster, where the same id meant another producer. Only a leader may call it.
func (p *Producers) Has(producerID int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.forgetMirrored(producerID)
	return p.state.KnowsNextSequence(producerID)
}

// OpenSince returns the timestamp of the oldest open transaction, in ms. It never waits for an append. ok is false if no
// transaction is open.
func (p *Producers) OpenSince() (timestampMS int64, ok bool) {
	since := p.openSince.Load()
	return since, since != noOpenTransaction
}

// Count returns the number of producers whose state the log keeps.
func (p *Producers) Count() int64 { return int64(p.count.Load()) }

// Expire makes expiration the state's producer.id.expiration.ms, and removes the producers that have been inactive for that long.
func (p *Producers) Expire(now time.Time, expiration time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.state.SetExpiration(expiration)
	p.state.Expire(now.UnixMilli())
}

// update updates the producers' state after a batch. If the batch aborts a transaction, it
// updates the transaction index, too.
func (p *Producers) update(s *segment, b record.Batch) error {
	ended := p.state.Append(b)
	if b.IsBlank() {
		p.unsettledGap.Store(p.state.Gap().Unsettled)
		p.addBlank(b)
	}
	if ended == nil || !ended.Aborted {
		return nil
	}
	// The segment's first aborted transaction creates the index file. The next Sync must then sync the directory, too.
	p.dir.changed = p.dir.changed || !s.indexes().txns.exists()
	return s.indexes().txns.addCompleted(ended)
}

// truncateStart forgets what is only needed for offsets below start. The caller holds mu.
func (p *Producers) truncateStart(start int64) { p.state.TruncateBefore(start) }

// truncateEnd sets the state to that at the log's new end. The caller holds mu.
func (p *Producers) truncateEnd(end int64) error {
	p.greatestHighWatermark = min(p.greatestHighWatermark, end)
	return p.rebuild(end)
}

// reset forgets all producers, because the log is empty and ends at offset. The caller holds mu.
func (p *Producers) reset(offset int64) {
	p.state.Reset(offset)
	p.snapshots.coveredUpTo = offset
	p.greatestHighWatermark = offset
	p.firstUnstable.Store(noUnstableOffset)
	p.openSince.Store(noOpenTransaction)
	p.unsettledGap.Store(false)
	p.resetBlanks()
}
