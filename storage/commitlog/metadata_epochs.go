package commitlog

import (
	"slices"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// This file changes the leader epochs of a log, and decides when their file is written. saveEpochs writes it at once. Setting
// writePending leaves that to the log's next append or sync. So does syncDirBeforeAppend, which adds a sync of the directory.

// saveEpochs writes the leader epochs at once, after a change. The caller holds mu.
//
// A full disk is no error, because the next append tries the write again. A crash before that does no harm:
//
//   - If the file still has epochs that were truncated, they lie beyond the log's end. So loading removes them.
//   - If the file lacks an epoch, the batches of that epoch do not count as durable yet. So recovery reads them, and finds it.
func (m *Metadata) saveEpochs() error {
	err := m.epochs.write()
	if vfs.IsNoSpace(err) {
		m.syncDirBeforeAppend()
		return nil
	}
	m.dir.changed = true // a replaced file needs a sync of the directory, with the log's next sync
	return err
}

// AssignLeaderEpoch records that a leader epoch begins at the log's end, if it is new. The file is written later.
func (m *Metadata) AssignLeaderEpoch(epoch int32) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.status.checkOpen(); err != nil {
		return err
	}
	m.beginEpoch(epoch, m.offsets.end.Load())
	return nil
}

// beginEpoch does the work of AssignLeaderEpoch. The file can wait, because an epoch without records says nothing about where logs
// diverge. Thus a broker that gets ten thousand leaderships need not write ten thousand files. The caller holds mu.
func (m *Metadata) beginEpoch(epoch int32, end int64) {
	changed := m.epochs.assign(epoch, end)
	if changed {
		m.writePending = true
	}
}

// recordEpochOfBatch adds the epoch of a batch that has just been written at offset, if the epoch is new. That happens when a follower
// fetches the first batch of an epoch. The epoch already has records, so the file is written at once. The caller holds mu.
func (m *Metadata) recordEpochOfBatch(epoch int32, offset int64) error {
	if m.epochs.hasEpochOrLater(epoch) { // true for nearly every batch
		return nil
	}
	if err := m.assignAndSaveEpoch(epoch, offset); err != nil {
		return m.status.fail("writing the leader epochs", err)
	}
	return nil
}

// assignAndSaveEpoch is recordEpochOfBatch, but an error does not stop the log.
func (m *Metadata) assignAndSaveEpoch(epoch int32, offset int64) error {
	changed := m.epochs.assign(epoch, offset)
	if !changed {
		return nil
	}
	return m.saveEpochs()
}

// truncateStart removes the leader epochs below the log's new start offset. If a crash brings them back, loading removes them again.
// The caller holds mu.
func (m *Metadata) truncateStart(start int64) {
	changed := m.epochs.truncateStart(start)
	if changed {
		m.writePending = true
	}
}

// truncateEnd removes the leader epochs that begin at end or above. The caller holds mu.
func (m *Metadata) truncateEnd(end int64) error {
	changed := m.epochs.dropFrom(end)
	if !changed {
		return nil
	}
	return m.saveEpochs()
}

// dropEmptyEpoch removes an epoch that begins at the log's end, and so has no records. Unlike truncateEnd, it leaves writing the
// file to the next append. A former leader's fetcher calls it for each partition that got no record during its leadership.
// A write for each of them would delay the fetcher's other partitions. The caller holds mu.
func (m *Metadata) dropEmptyEpoch(end int64) {
	changed := m.epochs.dropFrom(end)
	if changed {
		m.syncDirBeforeAppend()
	}
}

// clearEpochs removes all leader epochs. The caller holds mu.
func (m *Metadata) clearEpochs() error {
	changed := m.epochs.clear()
	if !changed {
		return nil
	}
	return m.saveEpochs()
}

// clearEpochsOrFail is clearEpochs, but an error stops the log. As in Kafka, it is called when a leader sends messages of a
// format without epochs. A follower then truncates to its high watermark, because it cannot compare epochs. The caller holds mu.
func (m *Metadata) clearEpochsOrFail() error {
	if err := m.clearEpochs(); err != nil {
		return m.status.fail("writing the leader epochs", err)
	}
	return nil
}

// setEpochs replaces the leader epochs and writes them. The caller holds mu.
func (m *Metadata) setEpochs(epochs []epochStart) error {
	if slices.Equal(epochs, m.epochs.entries) {
		return nil
	}
	m.epochs.replace(slices.Clone(epochs))
	if err := m.saveEpochs(); err != nil {
		return m.status.fail("writing the leader epochs", err)
	}
	return nil
}

// copyEpochsUpToEnd is for a log that is still being built as the future log of source. It takes the source's leader epochs that
// begin below this log's end, and writes them. The caller holds mu.
func (m *Metadata) copyEpochsUpToEnd(source *Metadata) error {
	return m.setEpochs(epochsBelow(source.epochs.all(), m.offsets.end.Load()))
}
