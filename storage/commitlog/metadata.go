package commitlog

import (
	"fmt"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/protocol"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// Metadata is the part of a log that knows the topic's id and the leader epochs. Reading them never waits for the disk.
//
// The topic's id and the epochs each have a file. Most changes are only noted in memory at first. The method write updates the
// files before records are appended or count as durable.
type Metadata struct {
	*core
	// onTruncate, if not nil, writes the checkpoint files of the log directory after a truncation has lowered the log's offsets.
	// It must have succeeded before the next append.
	onTruncate func(protocol.TopicPartition) error

	topicID atomic.Pointer[protocol.TopicID] // changed with mu held; nil: unknown

	// These flags tell Metadata.write what is left to do. They are guarded by mu.
	idSaved            bool
	writePending       bool // a file may be outdated; idSaved and epochs.dirty say which one
	syncDirOnWrite     bool // the directory must be synced right after the files are written
	checkpointsPending bool // onTruncate must still be called
}

// TopicID returns the topic's id, or zero if it is unknown.
func (m *Metadata) TopicID() protocol.TopicID {
	if id := m.topicID.Load(); id != nil {
		return *id
	}
	return protocol.TopicID{}
}

// SetTopicID stores the topic's id. partition.metadata is written before the next append or by
// Close. It replaces a damaged id. If the log has another topic's id, the error wraps kerr.InconsistentTopicID.
func (m *Metadata) SetTopicID(id protocol.TopicID) error {
	if id.IsZero() || m.TopicID() == id {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	switch stored := m.TopicID(); {
	case stored == id: // another goroutine has set it since the check above
		return nil
	case IsOtherTopic(stored, id):
		return fmt.Errorf("%s has topic id %s and not %s: %w", m.status.partition, stored, id, kerr.InconsistentTopicID)
	case !stored.IsZero():
		m.idSaved = false
		m.reportDamagedID(fmt.Errorf("the topic id %s differs in one bit from %s", stored, id))
	}
	m.topicID.Store(&id)
	m.writePending = true
	return nil
}

// LatestEpoch returns the latest known leader epoch; ok is false if there is none.
func (m *Metadata) LatestEpoch() (epoch int32, ok bool) {
	e, ok := m.epochs.latest()
	return e.epoch, ok
}

// EpochAt returns the leader epoch of an offset, or −1 if it is unknown.
func (m *Metadata) EpochAt(offset int64) int32 { return m.epochs.at(offset) }

// EndOffsetForEpoch serves OffsetForLeaderEpoch (KIP-101, KIP-279). It returns the latest
// known epoch that is not above the requested one, and its end offset. It returns (−1, −1) if
// the requested epoch is above all known ones. If it is below all known ones, it is returned
// with the first offset of the first known one.
func (m *Metadata) EndOffsetForEpoch(epoch int32) (int32, int64) {
	return m.epochs.endOffset(epoch, m.offsets.end.Load())
}

// epochsAndEnd returns the leader epochs and the log end offset. The epochs do not change between the two reads.
func (m *Metadata) epochsAndEnd() (entries []epochStart, end int64) {
	m.epochs.mu.RLock()
	defer m.epochs.mu.RUnlock()
	return m.epochs.entries, m.offsets.end.Load()
}

// writeCheckpoints calls onTruncate, which writes the log's offsets to the checkpoint files. If the disk is too full for them,
// onTruncate is called again before anything is appended.
func (m *Metadata) writeCheckpoints() error {
	if m.onTruncate == nil {
		return nil
	}
	err := m.onTruncate(m.status.partition)
	m.checkpointsPending = vfs.IsNoSpace(err)
	if m.checkpointsPending {
		return nil
	}
	return err
}

// write does what was put off: it calls onTruncate if that is due, and writes the topic's id and the leader epochs if their files
// are outdated. It is called before records are appended or count as durable. After an error the next call tries again. The
// caller holds mu.
func (m *Metadata) write() error {
	if m.checkpointsPending {
		if err := m.onTruncate(m.status.partition); err != nil {
			return err
		}
		m.checkpointsPending = false
	}
	if !m.writePending {
		return nil
	}
	if id := m.TopicID(); !id.IsZero() && !m.idSaved {
		if err := vfs.ReplaceFile(m.dir.fs, m.dir.join(metadataFile), formatMetadata(id)); err != nil {
			return err
		}
		m.idSaved = true
	}
	if err := m.epochs.write(); err != nil {
		return err
	}
	m.dir.changed = true  // the next Flusher.Sync must include the directory
	if m.syncDirOnWrite { // the directory cannot wait for that Sync
		if err := m.dir.fs.SyncDir(m.dir.join("")); err != nil {
			return err
		}
	}
	m.writePending = false
	m.syncDirOnWrite = false
	return nil
}

// syncDirBeforeAppend makes the next call of write also sync the directory. Use it if a file that a power loss brings back would not
// fit the records that are appended next. For example, an old list of leader epochs could assign them to an epoch that was removed.
// The caller holds mu, or loads the log.
func (m *Metadata) syncDirBeforeAppend() {
	m.writePending = true
	m.syncDirOnWrite = true
}
