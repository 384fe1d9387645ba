package commitlog

import (
	"errors"
	"io"
	"math"
	"slices"
)

// The list of leader epochs decides where a follower truncates its log. This file checks it against the batches, and corrects it.

// VerifyEpochs checks the batches on both sides of each change of the leader epoch from an offset on, and the last batch. If one
// contradicts the list of epochs, the error wraps ErrDamaged. Otherwise EndOffsetForEpoch is right about that part of the log.
func (c Checker) VerifyEpochs(from int64) error {
	entries, end := c.metadata.epochsAndEnd()
	offsets := []int64{end - 1}
	for _, e := range entries {
		if e.offset >= from {
			offsets = append(offsets, e.offset-1, e.offset)
		}
	}
	for _, offset := range offsets {
		if offset < c.offsets.localStart() || offset >= end {
			continue
		}
		err := c.segments.retryIfReplaced(func(list []*segment) error {
			return c.reportFrom(segmentsFrom(list, offset)[0], func(v *view) (*damage, error) { return v.findContradiction(offset) })
		})
		if err != nil {
			return c.status.storageError("checking the leader epochs", err)
		}
	}
	return nil
}

func (v *view) findContradiction(offset int64) (*damage, error) {
	p, err := v.pieceAt(offset)
	if p.damage != nil && p.damage.Kind == contradiction {
		return p.damage, nil
	}
	if errors.Is(err, io.EOF) {
		return nil, nil
	}
	return nil, err
}

// pieceAt returns the first piece that ends at or after an offset, without its bytes. The error is io.EOF if there is none.
func (v *view) pieceAt(offset int64) (piece, error) {
	batches, err := v.verifyAt(offset)
	if err != nil {
		return piece{}, err
	}
	defer batches.release()
	batches.in.chunk = 2 * blockSize
	p, err := batches.nextFrom(offset)
	p.batch = nil
	return p, err
}

// DistrustEpochsAbove takes the partition's current leader epoch. No batch can have a later one. If only the log's last batch has one,
// a recovery has believed a damaged header. That epoch then leaves the list, and the batch counts as damaged. If only the list has the
// later epoch, the list is corrected to fit the batch.
func (c Checker) DistrustEpochsAbove(current int32) {
	if !c.epochs.hasEpochOrLater(current + 1) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.distrustEpochsAbove(current)
}

// distrustEpochsAbove takes the latest leader epoch that the log's last batch can have. The caller holds mu.
func (c Checker) distrustEpochsAbove(limit int32) {
	latest, _ := c.epochs.latest()
	if latest.epoch <= limit || latest.offset < c.offsets.localStart() || c.status.checkOpen() != nil {
		return
	}
	v, err := c.openView(segmentsFrom(c.segments.list(), latest.offset)[0])
	if err != nil {
		return
	}
	defer v.close()
	p, err := v.pieceAt(latest.offset)
	if err == nil && p.damage != nil && p.damage.Kind == contradiction && p.size > 0 && p.epoch <= limit {
		_ = v.report(p.damage) // its repair checks the rest of the segment
		list := slices.Clone(c.epochs.entries[:len(c.epochs.entries)-1])
		if len(list) == 0 || list[len(list)-1].epoch < p.epoch {
			list = append(list, epochStart{p.epoch, latest.offset})
		}
		_ = c.metadata.setEpochs(list) // a failure stops the log
		return
	}
	if err != nil || p.damage != nil || p.nextOffset() != c.offsets.end.Load() {
		return
	}
	c.metadata.dropEmptyEpoch(latest.offset)
	if len(c.epochs.entries) == 0 { // an empty list contradicts no batch, so the repair would keep this one
		c.epochs.replace([]epochStart{{epoch: 0, offset: latest.offset}})
	}
	_ = c.metadata.saveEpochs() // after a failure, the next append tries again
	_ = v.report(v.contradict(p.header, "the batch has leader epoch %d, and the partition had only reached %d", p.epoch, limit))
}

// rebuildEpochs makes the list agree with the batches on the disk. Epochs ascend along a log, so a bisection finds their changes with few
// reads. If they do not ascend, as after the loss of a cluster's metadata, no list can agree, and the epochs are no longer checked.
func (c Checker) rebuildEpochs() error {
	c.syncMu.Lock() // keeps the segments as they are
	defer c.syncMu.Unlock()
	search := epochSearch{core: c.core}
	first, found, err := search.batchFrom(c.offsets.localStart())
	if !found {
		return err
	}
	search.changes = []epochChange{{before: header{last: math.MinInt64}, first: first}}
	end := c.offsets.end.Load()
	if err := search.bisect(first, end); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if search.descends {
		c.ignoresEpochs.Store(true)
		return nil
	}
	if err := c.status.checkOpen(); err != nil {
		return err
	}
	return c.metadata.setEpochs(search.correct(c.epochs.entries, end))
}

// epochSearch finds the batches at which the leader epoch changes.
type epochSearch struct {
	*core
	changes  []epochChange // in ascending order
	descends bool          // a later batch has a lower epoch
}

// epochChange has the first batch of a leader epoch, and the batch before it.
type epochChange struct{ before, first header }

// bisect finds the changes after the batch low, and below the offset end.
func (s *epochSearch) bisect(low header, end int64) error {
	for {
		// No batch up to low has another epoch, and the first one that has begins at or below high.
		next, hasNext, high := header{}, false, end
		for low.nextOffset() < high {
			middle := low.nextOffset() + (high-low.nextOffset())/2
			h, found, err := s.batchFrom(middle)
			switch {
			case err != nil:
				return err
			case !found || h.last >= end:
				high = middle
			case h.epoch == low.epoch:
				low = h
			default:
				next, hasNext, high = h, true, min(middle, h.base)
			}
		}
		if !hasNext {
			return nil
		}
		if next.epoch < low.epoch {
			s.descends = true
			return nil
		}
		s.changes = append(s.changes, epochChange{before: low, first: next})
		low = next
	}
}

// batchFrom returns the first batch with the right checksum that ends at or after an offset, whatever the list says about its epoch.
func (s *epochSearch) batchFrom(offset int64) (h header, found bool, err error) {
	for _, segment := range segmentsFrom(s.segments.list(), offset) {
		v, err := s.openView(segment)
		if err != nil {
			return header{}, false, err
		}
		v.epochList = nil
		p, err := v.pieceAt(offset)
		for err == nil && p.damage != nil {
			p, err = v.pieceAt(max(p.damage.To, offset))
		}
		v.close()
		if !errors.Is(err, io.EOF) {
			return p.header, err == nil, err
		}
	}
	return header{}, false, nil
}

// correct returns the list for the changes that were found below the offset end. It keeps the old entries that contradict no batch,
// such as those of records in tiered storage, and of epochs that compaction has emptied.
func (s *epochSearch) correct(old []epochStart, end int64) (list []epochStart) {
	add := func(e epochStart) {
		if e.epoch >= 0 && (len(list) == 0 || e.epoch > list[len(list)-1].epoch) {
			list = append(list, e)
		}
	}
	for i, change := range s.changes {
		for _, e := range old {
			isInHole := e.offset > change.before.last && e.offset <= change.first.base
			beginsInFirst := i == 0 && e.offset <= change.first.last // the log may start inside its first batch
			if isInHole && e.epoch <= change.first.epoch || beginsInFirst && e.epoch == change.first.epoch {
				add(e)
			}
		}
		add(epochStart{change.first.epoch, change.first.base})
	}
	for _, e := range old {
		if e.offset >= end {
			add(e)
		}
	}
	// Of several epochs that begin at one offset, only the last has records.
	slices.Reverse(list)
	list = slices.CompactFunc(list, func(a, b epochStart) bool { return a.offset == b.offset })
	slices.Reverse(list)
	return epochsFrom(list, s.offsets.start.Load())
}
