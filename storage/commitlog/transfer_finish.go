package commitlog

import (
	"errors"
	"fmt"
	"slices"
)

// This file has the last step of a move to another log directory: the target of a Transfer takes the place of its source.

// ErrTransferIncomplete means that the source has more than the target.
var ErrTransferIncomplete = errors.New("the copy of the log is not complete")

// Finish gives the target everything that is not in its batches: offsets, leader epochs without
// records, and what is known about producers. From then on the target replaces the source, which stays
// readable. The error is ErrTransferIncomplete if the target lacks records.
//
// The caller makes sure that nobody appends to the source or truncates it, now or later.
//
// Finish writes nothing, so it never waits for a disk. The target's next Sync calls commitSwitch, which must record on disk that
// the target is the log to load. Until then, a crash may bring back either log; see Flusher.takeOver.
func (t *Transfer) Finish(commitSwitch func() error) error {
	source, target := t.source, t.target
	source.mu.Lock()
	defer source.mu.Unlock()
	target.mu.Lock()
	defer target.mu.Unlock()
	if err := errors.Join(source.status.checkOpen(), target.status.checkOpen()); err != nil {
		return err
	}
	if !t.IsComplete() {
		return fmt.Errorf("%s: %w", target.status.partition, ErrTransferIncomplete)
	}
	target.Producers.takeOver(&source.Producers)
	target.Metadata.takeOver(&source.Metadata)
	target.SetConfig(source.Config())
	target.offsets.setHighWatermark(source.HighWatermark())
	target.offsets.rememberCommitted(source.CommittedOffset())
	target.Retention.advanceStart(source.StartOffset())
	target.Compactor.cleaned.Store(source.Compactor.CleanedOffset())
	target.offsets.setTierUploadedEnd(source.offsets.tierUploadedEnd.Load())
	target.offsets.lostBelow.Store(source.LostBelow())
	target.Flusher.takeOver(&source.Flusher, commitSwitch)
	target.Producers.updateFirstUnstable()
	t.End()
	return nil
}

// takeOver takes the producers' state of the old log, because only that state has the verifications of producers that are about to
// append. The old log gets this log's state in exchange, so that the two share no data. The caller holds mu of both logs.
func (p *Producers) takeOver(old *Producers) {
	p.state, old.state = old.state, p.state
	p.resetBlanks()
	old.successor = p
	p.greatestHighWatermark = old.greatestHighWatermark
	// The state from the old log also has producers that the new log has never seen, because their records are deleted. So the new
	// log needs a snapshot at its end offset, even without an append.
	p.snapshots.markNeededAt(p.offsets.end.Load())
}

// takeOver takes the topic's id and the leader epochs of the log that this one replaces. It writes
// nothing. The caller holds mu of both logs.
func (m *Metadata) takeOver(from *Metadata) {
	m.epochs.replace(slices.Clone(from.epochs.entries))
	if id := from.topicID.Load(); id != nil {
		m.topicID.Store(id)
	}
	m.writePending = true
}

// takeOver notes that this log replaces another one. Until commitSwitch has succeeded, a crash may bring back either log. So a
// record counts as durable only if both logs have synced it. This can lower f.syncedOffset below the recovery point, which describes only
// this log's files. The caller holds mu of both logs.
func (f *Flusher) takeOver(from *Flusher, commitSwitch func() error) {
	lower(&f.syncedOffset, from.syncedOffset.Load())
	f.commitSwitch.Store(&commitSwitch)
}
