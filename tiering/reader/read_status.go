package reader

import (
	"context"
	"fmt"

	"github.com/gracchus-mq/gracchus/storage/remote"
)

// This file decides which results of reads from tiered storage appear in the metrics, and in the status of a partition.

// updateReadStatus records the result of an attempt to read the offsets first to last, for the metrics and the partition's status.
// It needs no lock.
func (c *cache) updateReadStatus(ctx context.Context, p remote.Partition, first, last int64, err error) {
	switch {
	case err == nil:
		c.failures.succeeded(p, first, last)
	case ctx.Err() == nil: // an attempt that was cancelled is no failure
		c.stats.count(p.Topic, fetchErrors, 1)
		c.failures.add(p, first, err)
	}
}

// updateReadStatusAt is updateReadStatus for a single offset.
func (c *cache) updateReadStatusAt(ctx context.Context, p remote.Partition, offset int64, err error) {
	c.updateReadStatus(ctx, p, offset, offset, err)
}

// reportFailure puts a failed read into the partition's status, unless retention has deleted its segment. It needs no lock.
func (c *cache) reportFailure(ctx context.Context, s *remote.Segment, offset int64, err error) {
	if c.isListed(s, offset) {
		c.updateReadStatusAt(ctx, *s.Partition, offset, fmt.Errorf("the segment before offset %d: %w", s.End+1, err))
	}
}

// isListed tells a real failure of a download from one that retention has caused by deleting the segment. The cache reports a failed
// download only if isListed returns true.
//
// The result is true if the catalog still lists s, or another segment that has the offset in the same leader epoch. It is false if
// the catalog is not available. An offset beyond s counts as the last offset of s.
func (r *Reader) isListed(s *remote.Segment, offset int64) bool {
	table, err := r.catalog.Table(r.noWait, *s.Partition)
	offset = min(offset, s.End)
	return err == nil && table.Lookup(epochAt(s, offset), offset) != nil
}
