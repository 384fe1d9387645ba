package commitlog

import (
	"fmt"
	"slices"

	"github.com/gracchus-mq/gracchus/storage/remote"
)

// LacksEpochs reports whether the leader epochs begin above the start offset of a log with remote records.
// Either their file was lost, and the local batches had only the later ones. Or a crash has brought back an
// older start offset.
func (t *Tier) LacksEpochs() bool {
	epochs := t.metadata.history(0).epochs // first, because they follow the start offset
	return t.offsets.hasRemote() && (len(epochs) == 0 || epochs[0].offset > t.offsets.start.Load())
}

// RestoreEpochs adds the leader epochs below the first known one. checkpoint has the epochs of the remote
// segment with the record before that epoch, or before the local start offset if the log has no epochs.
func (t *Tier) RestoreEpochs(checkpoint []byte) error {
	older, err := parseEpochs(checkpoint)
	if err != nil {
		return fmt.Errorf("restore the leader epochs of %s: %w", t.status.partition, err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.status.checkOpen(); err != nil || !t.LacksEpochs() {
		return err
	}
	m := t.metadata
	joined, err := joinEpochs(epochsBelow(older, t.offsets.localStart()), m.epochs.entries)
	if err != nil {
		return fmt.Errorf("restore the leader epochs of %s: %w", t.status.partition, err)
	}
	return m.setEpochs(epochsFrom(joined, t.offsets.start.Load()))
}

// joinEpochs puts older epochs before a log's own ones.
func joinEpochs(older, own []epochStart) ([]epochStart, error) {
	if len(own) == 0 {
		return older, nil
	}
	if older = epochsBelow(older, own[0].offset); len(older) == 0 {
		return own, nil
	}
	switch last := older[len(older)-1]; {
	case last.epoch > own[0].epoch:
		return nil, fmt.Errorf("the remote segment belongs to another history: it has epoch %d at offset %d, and the log has epoch %d at offset %d",
			last.epoch, last.offset, own[0].epoch, own[0].offset)
	case last.epoch == own[0].epoch:
		own = own[1:]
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
