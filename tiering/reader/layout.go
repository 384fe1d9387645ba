package reader

import (
	"context"

	"github.com/gracchus-mq/gracchus/storage/remote"
)

// Before a run's first load, this file finds out how the segment is stored, and at which position the run begins.

// layout says how to download a segment. It comes from the offset index, and from the manifest, which describes how the segment is stored.
type layout struct {
	alignment     int64 // loads should end at a multiple of it
	scratch       int64 // the bytes of memory that a load needs to decompress or decrypt the segment
	indexPosition int64 // the position in the segment where the run begins, as found in the offset index; otherwise 0
}

// maxBadIndexes is how often the offset index may give a run a wrong position. After that, the run reads its segment from
// the beginning.
const maxBadIndexes = 2

// layoutRead is the background job that reads a run's layout.
type layoutRead struct {
	cache    *cache
	run      *run
	useIndex bool
	result   *layout
}

// startLayoutRead starts that job. The caller holds the cache's lock.
func (c *cache) startLayoutRead(r *run) {
	c.startTask(r.partition, &r.loadTask, &layoutRead{cache: c, run: r, useIndex: r.badIndexes < maxBadIndexes})
}

// perform runs without the cache's lock.
func (j *layoutRead) perform(ctx context.Context) (err error) {
	segment, offset := j.run.segment, j.run.minOffset
	j.result, err = j.cache.indexes.readLayout(ctx, segment, offset, j.useIndex)
	if err != nil {
		j.cache.reportFailure(ctx, segment, offset, err)
	}
	return err
}

// finish gets the error of perform, and runs with the lock.
func (j *layoutRead) finish(err error) error {
	if err == nil {
		j.cache.applyLayout(j.run, j.result)
	}
	return err
}

// applyLayout moves a new run from position 0 to the position from the offset index, and queues it for a load if it needs one.
func (c *cache) applyLayout(r *run, layout *layout) {
	r.layout = layout
	if r.readAheadEnd > 0 { // the goal of the read-ahead moves along
		r.readAheadEnd += layout.indexPosition
	}
	// The exact offset at that position is not known yet. The segment's first offset serves as a lower bound.
	r.restartAt(&c.memory, mark{position: layout.indexPosition, offset: r.segment.Start})
	c.enqueue(r)
}

// readLayout finds out how to read a segment from an offset on. The result's indexPosition, at which the download begins, is 0 if
// the offset index is damaged, or useIndex is false.
func (x *indexes) readLayout(ctx context.Context, s *remote.Segment, offset int64, useIndex bool) (*layout, error) {
	m, err := x.manifest(ctx, s)
	if err != nil {
		return nil, err
	}
	l := &layout{alignment: m.Alignment(), scratch: m.ScratchBytes()}
	// The index is of no use for a read from the start, or for a segment that the smallest download covers anyway.
	indexHelps := offset > s.Start && s.Size > minLoad
	if !useIndex || !indexHelps {
		return l, nil
	}
	entries, err := x.offsetEntries(ctx, s)
	if err != nil && !isBadObject(err) { // a damaged or missing index leaves entries empty, which gives position 0
		return nil, err
	}
	l.indexPosition = entries.positionBelow(offset - s.Start)
	return l, nil
}
