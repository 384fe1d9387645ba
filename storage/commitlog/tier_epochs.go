package commitlog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/storage/remote"
)

// Tiered storage finds a record by its leader epoch and offset, so a log must know the epoch of every offset from its start on.
// This file restores the beginning of the list of epochs from a remote segment.

// LacksEpochs reports whether a log with remote records has no leader epoch for its start offset. There are two causes.
// The file of the epochs was lost, and only the later epochs could be rebuilt from the local batches. Or a crash has
// brought back an older start offset.
func (t *Tier) LacksEpochs() bool {
	// Read the epochs first. When old records are deleted, the start offset is raised first, and the epochs are shortened afterwards.
	// An old start offset beside new epochs would look like missing epochs.
	epochs := t.metadata.epochs.all()
	return t.offsets.hasRemote() && (len(epochs) == 0 || epochs[0].offset > t.offsets.start.Load())
}

// RestoreEpochs adds the leader epochs below the first known one. It takes them from checkpoint, the leader-epoch-checkpoint of a
// remote segment. That segment must have the last record before the first known epoch. If no epoch is known, the segment must have
// the last record that is no longer on the disk.
func (t *Tier) RestoreEpochs(checkpoint []byte) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.status.checkOpen(); err != nil {
		return err
	}
	if !t.LacksEpochs() { // no epoch is missing
		return nil
	}
	return t.prependEpochs(checkpoint, t.metadata.epochs.entries)
}

// CorrectEpochs is RestoreEpochs for a list that is wrong about the records that are no longer on the disk. The remote segment must
// have the last of these records, whose offset is localStart−1.
func (t *Tier) CorrectEpochs(checkpoint []byte, localStart int64) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.status.checkOpen(); err != nil || t.offsets.localStart() != localStart {
		return err
	}
	if err := t.prependEpochs(checkpoint, epochsFrom(t.metadata.epochs.entries, localStart)); err != nil {
		return err
	}
	t.reportRewritten(epochsFile, errors.New("the leader epochs contradict the segments in tiered storage"),
		"the leader epochs of these segments are copied from the store")
	return nil
}

// prependEpochs sets the list to the epochs of a checkpoint that begin below the local start offset, followed by own. The caller
// holds mu.
func (t *Tier) prependEpochs(checkpoint []byte, own []epochStart) error {
	older, err := parseEpochs(checkpoint)
	if err != nil {
		return fmt.Errorf("restore the leader epochs of %s: %w", t.status.partition, err)
	}
	joined, err := joinEpochs(epochsBelow(older, t.offsets.localStart()), own)
	if err != nil {
		return fmt.Errorf("restore the leader epochs of %s: %w", t.status.partition, err)
	}
	return t.metadata.setEpochs(epochsFrom(joined, t.offsets.start.Load()))
}

// joinEpochs puts older epochs before a log's own ones.
func joinEpochs(older, own []epochStart) ([]epochStart, error) {
	if len(own) == 0 {
		return older, nil
	}
	older = epochsBelow(older, own[0].offset)
	if len(older) == 0 {
		return own, nil
	}
	switch last := older[len(older)-1]; {
	case last.epoch > own[0].epoch:
		return nil, fmt.Errorf("the remote segment belongs to another history: "+
			"it has epoch %d at offset %d, and the log has epoch %d at offset %d",
			last.epoch, last.offset, own[0].epoch, own[0].offset)
	case last.epoch == own[0].epoch:
		own = own[1:] // both lists have this epoch, and older knows where it really begins
	}
	return slices.Concat(older, own), nil
}

// ParseEpochs parses the content of a leader-epoch-checkpoint.
func ParseEpochs(checkpoint []byte) ([]remote.Epoch, error) {
	entries, err := parseEpochs(checkpoint)
	return exportEpochs(entries), err
}

func exportEpochs(entries []epochStart) []remote.Epoch {
	epochs := make([]remote.Epoch, len(entries))
	for i, e := range entries {
		epochs[i] = remote.Epoch{Epoch: e.epoch, Start: e.offset}
	}
	return epochs
}
