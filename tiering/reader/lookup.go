package reader

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/replica"
	"github.com/gracchus-mq/gracchus/storage/remote"
)

// This file finds the remote segment that has an offset.

// catalogTimeout is how long fetches wait for the list of segments before they get an error.
const catalogTimeout = 30 * time.Second

var (
	errCatalog   = errors.New("cannot read the list of remote segments from " + remoteconfig.MetadataTopicName)
	errNoSegment = errors.New(remoteconfig.MetadataTopicName + " lists no segment")
)

// find returns the segment that has an offset of the log, and the segment's last offset that belongs to the log. It waits for the
// catalog if necessary.
func (r *Reader) find(ctx context.Context, log replica.RemoteLog, offset int64) (s *remote.Segment, last int64, err error) {
	// Usually the table is loaded and has the segment. r.noWait is a cancelled context, so this call returns at once.
	if table, err := r.catalog.Table(r.noWait, log.Partition); err == nil {
		s, last = table.Find(log.Lineage, offset)
		if s != nil {
			return s, last, nil
		}
	}
	ctx, cancel := context.WithTimeout(ctx, catalogTimeout)
	defer cancel()
	// Wait for the table first. If it lacks the segment, it may be outdated, so sync it and look again.
	loaders := []func(context.Context, remote.Partition) (*remote.Table, error){r.catalog.Table, r.catalog.Sync}
	for _, load := range loaders {
		table, err := load(ctx, log.Partition)
		if err != nil {
			return nil, 0, fmt.Errorf("%w: %w", errCatalog, err)
		}
		s, last = table.Find(log.Lineage, offset)
		if s != nil {
			return s, last, nil
		}
	}
	epoch, _ := log.Lineage.EpochAt(offset)
	return nil, 0, fmt.Errorf("%w for offset %d in leader epoch %d", errNoSegment, offset, epoch)
}

// startLookup waits in the background until the catalog has the segment with an offset. It does nothing while the partition's
// lookup is running, or is pausing after a failure. The caller holds the cache's lock.
func (r *Reader) startLookup(p *partition, log replica.RemoteLog, offset int64) {
	if !p.lookupTask.due() {
		return
	}
	r.cache.startTask(p, &p.lookupTask, &segmentLookup{reader: r, log: log, offset: offset})
}

// segmentLookup is the background job of startLookup.
type segmentLookup struct {
	reader *Reader
	log    replica.RemoteLog
	offset int64
}

func (j *segmentLookup) perform(ctx context.Context) error {
	_, _, err := j.reader.find(ctx, j.log, j.offset)
	j.reader.cache.updateReadStatusAt(ctx, j.log.Partition, j.offset, err)
	return err
}

// finish has nothing to store, because the next read finds the segment in the catalog.
func (*segmentLookup) finish(err error) error { return err }
