package commitlog

import (
	"fmt"
	"slices"
)

// This file puts a compacted segment in the place of several old ones. Readers find either the old segments or the new one, never a
// mix. The same holds for a restart after any crash.
//
// The log's syncMu is held throughout, so that nobody else removes segments. Its mu is held only briefly, because appends need it.

// swap replaces the old segments with s, whose files are complete and durable and still have the suffix .cleaned. The steps are:
//
//  1. Rename the files of s to .swap, and sync the directory. After a crash, the next start finishes the replacement if all
//     files have these names, and otherwise undoes it.
//  2. Publish s to readers.
//  3. Mark the old files as deleted, and give the new ones their final names (swapNames).
//
// Appends go on meanwhile, because they use none of these files.
func (c *Compaction) swap(s *segment, old []*segment) error {
	compactor := c.compactor
	compactor.syncMu.Lock()
	defer compactor.syncMu.Unlock()
	if compactor.tierState.enabled() && !c.isRepair {
		return fmt.Errorf("%s is tiered: %w", compactor.status.partition, ErrCompactionObsolete)
	}
	nextBase, err := c.checkReplaceable(old, s)
	if err != nil {
		return err
	}
	// An earlier producer snapshot may show a transaction as open, while compaction has removed the marker that ends it. After a
	// restart from that snapshot, the transaction would stay open for ever.
	if !c.isRepair || compactor.cfg.Load().Compact {
		if err := compactor.producers.snapshots.dropBefore(nextBase); err != nil {
			return compactor.status.failUnlessFull("removing producer snapshots", err)
		}
	}
	if err := markAsSwap(s); err != nil {
		return compactor.status.failUnlessFull("replacing segments", err)
	}
	if err := compactor.dir.syncOrFail(); err != nil {
		return err
	}
	// Publish the new segment before the old files are renamed. Readers can open it under any of its names.
	if err := c.publish(old, s); err != nil {
		return err // not reached: segments are removed only with syncMu held
	}
	if err := compactor.swapNames(s, old); err != nil {
		return compactor.status.fail("replacing segments", err)
	}
	for _, o := range old {
		o.discard()
	}
	compactor.mu.Lock()
	compactor.flusher.advanceRecoveryPoint() // the new segment is durable, so the recovery point may be able to pass it
	compactor.mu.Unlock()
	return nil
}

// checkReplaceable checks that s can still replace the old segments. It returns the base offset of the segment after them.
func (c *Compaction) checkReplaceable(old []*segment, s *segment) (nextBase int64, err error) {
	c.compactor.mu.Lock()
	defer c.compactor.mu.Unlock()
	list, err := c.replaceInList(old, s)
	if err != nil {
		return 0, err
	}
	return list[indexOfSegment(list, s.base)+1].base, nil
}

// publish shows readers s in place of the old segments. It builds the list again, because appends may have added segments.
func (c *Compaction) publish(old []*segment, s *segment) error {
	c.compactor.mu.Lock()
	defer c.compactor.mu.Unlock()
	list, err := c.replaceInList(old, s)
	if err != nil {
		return err
	}
	c.compactor.segments.publish(list)
	return nil
}

// replaceInList returns the list of segments with s in place of old. The caller holds mu.
func (c *Compaction) replaceInList(old []*segment, s *segment) ([]*segment, error) {
	if err := c.checkUnchanged(); err != nil {
		return nil, err
	}
	list := c.compactor.segments.list()
	i := indexOfSegment(list, old[0].base)
	// The old segments must still be in the list, and must not include the last one, which takes the appends.
	if i < 0 || i+len(old) >= len(list) || !slices.Equal(list[i:i+len(old)], old) {
		return nil, fmt.Errorf("the segments of %s have changed: %w", c.compactor.status.partition, ErrCompactionObsolete)
	}
	return slices.Replace(slices.Clone(list), i, i+len(old), s), nil
}

// swapNames renames the old files and gives the new ones their final names. Each step is
// durable before the next one. Otherwise a power loss could leave the new segment beside some
// of the segments that it replaces.
func (c *Compactor) swapNames(s *segment, old []*segment) error {
	var files []*cachedFile
	for _, o := range old {
		files = append(files, o.files()...)
	}
	set, err := c.deleted.rename(files)
	c.mu.Lock()
	c.deleted.add(set) // for their later removal; also after an error, because some may have been renamed
	c.mu.Unlock()
	if err != nil {
		return err
	}
	if err := c.dir.syncOrFail(); err != nil {
		return err
	}
	// The .log file goes first. While it has the suffix .swap, a start takes an index without that suffix for an old one, and removes it.
	if err := s.file.rename(""); err != nil {
		return err
	}
	if err := c.dir.syncOrFail(); err != nil {
		return err
	}
	if err := renameIndexes(s, ""); err != nil {
		return err
	}
	return c.dir.syncOrFail()
}

func markAsSwap(s *segment) error {
	if err := s.file.rename(swapSuffix); err != nil {
		return err
	}
	return renameIndexes(s, swapSuffix)
}

// renameIndexes gives the indexes of a segment an extra suffix such as ".swap", or their final names if it is "".
func renameIndexes(s *segment, extraSuffix string) error {
	for _, f := range s.indexes().files() {
		isTxnIndex := f == &s.indexes().txns.file
		if isTxnIndex && !s.indexes().txns.exists() { // not every segment has a transaction index
			continue
		}
		if err := f.rename(extraSuffix); err != nil {
			return err
		}
	}
	return nil
}
