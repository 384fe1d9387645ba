package commitlog

import (
	"fmt"
	"math"
	"slices"
)

// CompleteEpochs extends the leader epochs of a log without remote records back to its start offset, because remote storage finds
// records only by their epochs. The list of epochs has a "gap" at its beginning if the first records have a format before Kafka 0.11,
// or if this replica was filled after compaction had removed the first records.
//
// It reads the missing epochs from the batches, and changes nothing if they do not ascend. Offsets before the first batch with an
// epoch get epoch 0. An epoch ends where the next one begins, so adding earlier epochs does not move the end of any known epoch.
func (t *Tier) CompleteEpochs() error {
	start := t.offsets.start.Load()
	knownEpochs, logEnd := t.metadata.epochsAndEnd()
	// The gap ends where the first known epoch begins. If no epoch is known, a placeholder with the highest epoch begins at the log's
	// end.
	firstKnown := epochStart{math.MaxInt32, logEnd}
	if len(knownEpochs) > 0 {
		firstKnown = knownEpochs[0]
	}
	noGap := firstKnown.offset <= start
	tooEarlyToRetry := start < t.epochsRetryOffset.Load() // after a failure, the start offset must advance first
	if noGap || t.offsets.hasRemote() || tooEarlyToRetry {
		return nil
	}
	older, err := t.epochsOfBatches(start, firstKnown)
	if err != nil {
		return err
	}
	if older == nil { // the epochs do not ascend, or a segment was removed meanwhile
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.metadata
	if err := t.status.checkOpen(); err != nil {
		return err
	}
	offsetsChanged := t.offsets.start.Load() != start || t.offsets.end.Load() < firstKnown.offset
	if offsetsChanged || !slices.Equal(m.epochs.entries, knownEpochs) {
		return nil // the log has changed while the batches were read
	}
	joined, err := joinEpochs(older, knownEpochs)
	if err != nil {
		return err
	}
	return m.setEpochs(joined)
}

// epochsOfBatches returns the epochs of the batches from start up to firstKnown.offset. It returns nil if they do not ascend, or if a
// segment is removed meanwhile. The caller holds no lock.
func (t *Tier) epochsOfBatches(start int64, firstKnown epochStart) ([]epochStart, error) {
	gap := epochGap{start: start, firstKnown: firstKnown, found: []epochStart{{epoch: 0, offset: start}}}
	for _, s := range segmentsFrom(t.segments.list(), start) {
		if s.base >= firstKnown.offset {
			break
		}
		_, _, err := s.file.findBatch(0, s.size.Load(), func(h header, _ []byte) (stop bool) {
			if h.base >= firstKnown.offset {
				return true
			}
			gap.addBatch(h)
			return gap.outOfOrder
		})
		switch {
		case t.segments.dropped(s):
			return nil, nil
		case err != nil:
			return nil, fmt.Errorf("collect the leader epochs of %s: %w", t.status.partition, err)
		case gap.outOfOrder:
			t.epochsRetryOffset.Store(start + 1) // do not read the batches again until the start offset has moved
			return nil, nil
		}
	}
	return gap.found, nil
}

// epochGap collects the epochs between a log's start offset and its first known epoch.
type epochGap struct {
	start      int64
	firstKnown epochStart
	found      []epochStart // begins as epoch 0 at start, which applies until a batch has a higher epoch
	outOfOrder bool         // the epochs of the batches do not ascend
}

func (g *epochGap) addBatch(h header) {
	if h.last < g.start || h.epoch < 0 { // the batch is deleted, or has no epoch
		return
	}
	latest := g.found[len(g.found)-1].epoch
	switch {
	case h.epoch < latest || h.epoch > g.firstKnown.epoch:
		g.outOfOrder = true
	case h.epoch > latest:
		earlier := epochsBelow(g.found, h.base) // drops the initial epoch 0 if it covers no offset
		g.found = append(earlier, epochStart{epoch: h.epoch, offset: max(h.base, g.start)})
	}
}
