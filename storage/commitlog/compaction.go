package commitlog

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/gracchus-mq/gracchus/config/mirrorconfig"
	"github.com/gracchus-mq/gracchus/storage/producerstate"
)

// This file has the part of compaction that belongs to the log: how far the log is compacted, whether it may be compacted now, and
// whether a running compaction is still valid. Package cleaner decides which records stay, and writes them to a Replacement.

// notCleaned is the cleaned offset of a log that was never compacted.
const notCleaned = -1

// ErrCompactionObsolete means that a compaction is obsolete, and its result is not used. One of these things has happened during the
// compaction: the log was truncated or became tiered, Pause was called, or segments that the compaction had read were removed.
var ErrCompactionObsolete = errors.New("the log has changed during its compaction")

// Compactor is the part of a log that replaces sealed segments with compacted ones, and knows how
// far the log is compacted.
type Compactor struct {
	*core
	producers *Producers
	flusher   *Flusher
	deleted   *deletedFiles

	replacing   atomic.Bool // a Replacement exists; two would use the same files
	pauseCalled atomic.Bool // true from Pause until Resume; set with syncMu held
}

// onTruncated is called when the log is truncated to end. The caller holds mu.
func (c *Compactor) onTruncated(end int64) {
	c.truncating.Add(2) // ends each Compaction; the count stays odd or even
	lower(&c.cleaned, end)
}

// onEmptied is called when the log is emptied. It then counts as never compacted. The caller holds mu.
func (c *Compactor) onEmptied() { c.onTruncated(notCleaned) }

// CleanedOffset returns the offset below which the log has been compacted: it has at most the
// newest record of each key there. It is −1 if the log was never compacted.
func (c *Compactor) CleanedOffset() int64 { return c.cleaned.Load() }

// MayHaveUsed reports whether compaction may have removed older records in favour of those from offset on. The cleaned offset rises
// only at the end of a compaction. One that still runs, or that a crash has ended, may have used any committed record of a sealed segment.
func (c *Compactor) MayHaveUsed(offset int64) bool {
	usableEnd := min(c.offsets.committed(), c.segments.active().base)
	return offset < c.CleanedOffset() || c.cfg.Load().Compact && offset < usableEnd
}

// Pause keeps the log from being compacted until Resume. It waits for a replacement of segments that is in progress. Any later
// step of a running compaction fails with ErrCompactionObsolete.
func (c *Compactor) Pause() {
	c.syncMu.Lock() // held while segments are replaced
	defer c.syncMu.Unlock()
	c.pauseCalled.Store(true)
}

// Resume ends the effect of Pause.
func (c *Compactor) Resume() { c.pauseCalled.Store(false) }

// Paused reports whether the log must not be compacted now. Apart from Pause, there are three reasons:
//
//   - The log is damaged, and waits for its repair.
//   - The log is tiered. A tombstone would vanish while remote storage keeps the record that it deletes.
//   - The log is a mirror's copy that has stopped on a problem, or is in a drill. Its latest records may be discarded later, so
//     they must not replace older ones.
func (c *Compactor) Paused() bool {
	cfg := c.cfg.Load()
	state := mirrorconfig.State(cfg.MirrorState)
	stopped := state.IsCopy() && cfg.MirrorStopped[c.status.partition.Partition] != ""
	return c.pauseCalled.Load() || c.tierState.enabled() || stopped || state.InDrill() || c.damage.Load() != nil
}

// Compaction is one compaction of a log. Only one goroutine may use it.
type Compaction struct {
	// Producers are the states of the log's producers when the compaction began. The newest
	// batch of a producer must stay, because a restart rebuilds the producer's state from that batch.
	Producers []producerstate.Producer

	compactor  *Compactor
	generation uint32 // core.truncating when the compaction began
	isRepair   bool   // it replaces damaged segments, and drops no record
}

// Begin begins a compaction. First it makes everything in the log durable. Otherwise
// a power loss could destroy a key's newest record after compaction had removed the older ones.
// Kafka does not do this.
//
// Errors wrap kerr.KafkaStorageError.
func (c *Compactor) Begin() (*Compaction, error) {
	c.mu.Lock()
	compaction := &Compaction{Producers: c.producers.state.Producers(), compactor: c, generation: c.truncating.Load()}
	end := c.offsets.end.Load()
	err := c.status.checkOpen()
	c.mu.Unlock()
	if err != nil {
		return nil, err
	}
	return compaction, c.flusher.Sync(end)
}

// Done notes that everything below offset has been compacted. The error is ErrCompactionObsolete if the
// log was truncated meanwhile.
func (c *Compaction) Done(offset int64) error {
	compactor := c.compactor
	compactor.mu.Lock()
	defer compactor.mu.Unlock()
	if err := c.checkUnchanged(); err != nil {
		return err
	}
	compactor.cleaned.Store(offset)
	return nil
}

// ResetCleanedOffset sets the cleaned offset without a compaction. The cleaner calls it when that offset lies outside of the log.
func (c *Compactor) ResetCleanedOffset(offset int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cleaned.Store(offset)
}

// checkUnchanged returns an error if the log is closed, was truncated since Begin, is damaged, or if Pause is in effect. It does not
// check the other reasons of Paused. The caller holds mu.
func (c *Compaction) checkUnchanged() error {
	if err := c.compactor.status.checkOpen(); err != nil {
		return err
	}
	if !c.isRepair && (c.compactor.pauseCalled.Load() || c.compactor.damage.Load() != nil) {
		return fmt.Errorf("compaction of %s is paused: %w", c.compactor.status.partition, ErrCompactionObsolete)
	}
	if c.compactor.truncating.Load() != c.generation {
		return fmt.Errorf("%s was truncated: %w", c.compactor.status.partition, ErrCompactionObsolete)
	}
	return nil
}
