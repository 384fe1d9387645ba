package commitlog

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// loadTopicID reads the topic's id. If the file cannot be parsed, it is
// removed. The controller sends the id again in LeaderAndIsr, and SetTopicID stores it.
// Kafka 3.9.2 is stricter: it does not start if the file is empty, and takes the whole log directory offline
// if a line is damaged.
func (m *Metadata) loadTopicID() error {
	path := m.dir.join(metadataFile)
	data, err := vfs.ReadFile(m.dir.fs, path, maxCheckpointBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	id, err := parseMetadata(data)
	if err != nil {
		if len(data) > 0 {
			m.reportDamagedID(err)
		} else { // a power failure can leave the file empty if it was not synced
			m.status.logger().Warn("partition.metadata is empty, probably after a power failure: "+
				"it is removed, and written again when the controller sends the topic's id", "file", path)
		}
		m.dir.changed = true
		return m.dir.fs.Remove(path)
	}
	m.topicID.Store(&id)
	m.idSaved = true
	return nil
}

// loadEpochs reads the leader epochs. If their file is missing or damaged, it collects them
// from the batches. lostNothing is that of the Options.
func (m *Metadata) loadEpochs(segments *segmentList, fileExists, lostNothing bool) error {
	err := fs.ErrNotExist
	if fileExists {
		err = m.epochs.load()
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, errEmptyEpochsFile) && segments.size() == 0:
		return nil // an empty file is right for an empty log, and Kafka creates it so
	case errors.Is(err, errInvalidEpochsFile) && lostNothing:
		m.reportRewritten(epochsFile, err, "the leader epochs are collected from the batches")
	case errors.Is(err, errInvalidEpochsFile), errors.Is(err, errEmptyEpochsFile):
		m.status.logger().Warn("collecting the leader epochs from the log", "err", err)
	case errors.Is(err, fs.ErrNotExist): // collect the epochs without a warning
	default:
		return err
	}
	m.epochs.dirty = true // this file must be written anew
	m.writePending = true
	if err := m.collectEpochs(segments); err != nil {
		m.status.logger().Warn("cannot collect all leader epochs", "err", err) // recovery will report more, if it is needed
	}
	return nil
}

// extendFirstEpoch lets the list begin at the log start offset, if it begins later, in the middle of an epoch. A crash may have set
// the start offset back, or the file is damaged.
func (m *Metadata) extendFirstEpoch() error {
	entries, start := m.epochs.entries, m.offsets.start.Load()
	if len(entries) == 0 || entries[0].offset <= start || m.offsets.hasRemote() {
		return nil
	}
	search := epochSearch{core: m.core}
	first, found, err := search.batchFrom(start)
	if found && first.epoch == entries[0].epoch && max(first.base, start) < entries[0].offset {
		m.epochs.replace(slices.Concat([]epochStart{{first.epoch, max(first.base, start)}}, entries[1:]))
		m.writePending = true
	}
	return err
}

// collectEpochs builds the list of leader epochs from the headers of all batches.
func (m *Metadata) collectEpochs(segments *segmentList) error {
	previous := header{base: -1, last: -1}
	torn := false
	for _, s := range segments.list() {
		err := s.file.eachHeader(0, s.size.Load(), func(h header) {
			// After a batch with impossible offsets, ignore the rest. Recovery will truncate the log there.
			torn = torn || checkOffsets(s.base, previous.last, h) != nil
			if !torn {
				m.epochs.lowerLatest(previous.base, h.epoch)
				m.epochs.addUnsaved(h.epoch, h.base)
				previous = h
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}
