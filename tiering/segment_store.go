package tiering

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/gracchus-mq/gracchus/config/remoteconfig"
	"github.com/gracchus-mq/gracchus/internal/sys/budget"
	"github.com/gracchus-mq/gracchus/internal/sys/pacing"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
	"github.com/gracchus-mq/gracchus/tiering/catalog"
	"github.com/gracchus-mq/gracchus/tiering/inventory"
)

// parallelDeletions is how many segments of one partition are deleted at a time.
const parallelDeletions = 4

// parallelSearches is how many partitions are searched for in the object store at a time. It is low, because each search reads
// many manifests at once.
const parallelSearches = 4

// segmentStore uploads and deletes remote segments. The background tasks of all partitions share it.
//
// A segment has objects in the object store, and records in the catalog (the topic __remote_log_metadata). The records take it
// through the states CopyStarted, CopyFinished, DeleteStarted and DeleteFinished. A "started" state is recorded before the objects
// are touched, so that interrupted work can be found.
type segmentStore struct {
	brokerID int32
	settings func() *remoteconfig.Config
	objects  *objects.Store
	catalog  *catalog.Catalog
	logger   *slog.Logger

	electionWait time.Duration // Config.ElectionWait

	uploaders, expirers, searches *budget.Slots     // limit the concurrent uploads, deletions and searches of the store
	quota                         *uploadQuota      // limits the rate of uploads
	producers                     *pacing.Producers // slows uploads down while producers are active
	stats                         *stats
}

func newSegmentStore(cfg Config) *segmentStore {
	settings := cfg.Settings()
	return &segmentStore{
		brokerID:  cfg.BrokerID,
		settings:  cfg.Settings,
		objects:   cfg.Store,
		catalog:   cfg.Catalog,
		logger:    cfg.Logger,
		uploaders: budget.NewSlots(cfg.Uploads),
		expirers:  budget.NewSlots(settings.Expirers),
		searches:  budget.NewSlots(parallelSearches),
		quota:     newUploadQuota(cfg.Settings),
		producers: cfg.Producers,
		stats:     newStats(),

		electionWait: cfg.ElectionWait,
	}
}

// upload records a new segment as CopyStarted and stores its objects. The caller records CopyFinished. custom is the segment's
// custom metadata (KIP-917), which the object store returns.
func (s *segmentStore) upload(ctx context.Context, segment *remote.Segment, files objects.Files) (custom []byte, err error) {
	err = s.catalog.Write(ctx, remote.Added(segment))
	if err == nil {
		custom, err = s.objects.Upload(ctx, segment, files)
	}
	s.stats.countRequest(ctx, segment.Partition.Topic, uploadRequests, uploadErrors, err)
	if err == nil {
		s.stats.count(segment.Partition.Topic, uploadBytes, int64(segment.Size))
	}
	return custom, err
}

// setState records a new state for segments of one partition. It skips the segments that have already reached it.
func (s *segmentStore) setState(ctx context.Context, state remote.State, segments ...*remote.Segment) error {
	var records []remote.Record
	for _, segment := range segments {
		if segment.State < state { // the states are numbered in the order in which a segment goes through them
			records = append(records, remote.Updated(segment, state, s.brokerID, time.Now().UnixMilli()))
		}
	}
	return s.catalog.Write(ctx, records...)
}

// delete deletes segments of a table. The caller passes at most catalog.MaxRecords segments. delete skips those that the table no
// longer has.
//
// The object store might still complete an abandoned upload after its segment was deleted. So delete adds such a segment to late, and
// leaves it in DeleteStarted until a later call deletes it a second time. If late is nil, all segments reach DeleteFinished at once.
func (s *segmentStore) delete(ctx context.Context, table *remote.Table, segments []*remote.Segment, late lateUploads) error {
	if err := s.expirers.Acquire(ctx); err != nil {
		return err
	}
	defer s.expirers.Release()
	var current []*remote.Segment
	for _, segment := range segments {
		segment = table.Segment(segment.ID)
		if segment != nil {
			current = append(current, segment)
		}
	}
	if err := s.setState(ctx, remote.DeleteStarted, current...); err != nil {
		return err
	}
	deleted, err := s.deleteObjects(ctx, current) // after an error, still record the segments that are gone
	if late != nil {
		deleted = slices.DeleteFunc(deleted, late.recordDeletion) // leaves out the segments that must stay in DeleteStarted
	}
	s.logDeletion(table, deleted)
	stateErr := s.setState(ctx, remote.DeleteFinished, deleted...)
	return errors.Join(err, stateErr)
}

// logDeletion logs the deleted segments. Their field State is from before the deletion.
func (s *segmentStore) logDeletion(table *remote.Table, deleted []*remote.Segment) {
	if len(deleted) == 0 {
		return
	}
	message := "deleted the remains of interrupted uploads or deletions"
	if slices.ContainsFunc(deleted, func(segment *remote.Segment) bool { return segment.State == remote.CopyFinished }) {
		message = "deleted remote segments"
	}
	s.logger.Info(message, "partition", table.Partition().TopicPartition.String(),
		"segments", len(deleted), "first", deleted[0].Start, "last", deleted[len(deleted)-1].End)
}

// deleteObjects returns the segments whose objects are gone. It stops at the first error.
func (s *segmentStore) deleteObjects(ctx context.Context, segments []*remote.Segment) ([]*remote.Segment, error) {
	deleted := make([]*remote.Segment, len(segments))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelDeletions)
	for i, segment := range segments {
		group.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			err := s.objects.Delete(ctx, segment)
			s.stats.countRequest(ctx, segment.Partition.Topic, deleteRequests, deleteErrors, err)
			if err == nil {
				deleted[i] = segment
			}
			return err
		})
	}
	err := group.Wait()
	return slices.DeleteFunc(deleted, func(segment *remote.Segment) bool { return segment == nil }), err
}

// addToCatalog adds to the catalog the segments that only the object store has, such as after a restore. It searches the store for
// the complete segments of a partition, and records the wanted ones as finished.
func (s *segmentStore) addToCatalog(ctx context.Context, p *remote.Partition, wanted func(*remote.Segment) bool) error {
	if err := s.searches.Acquire(ctx); err != nil {
		return err
	}
	defer s.searches.Release()
	found, err := inventory.Segments(ctx, s.objects, p)
	if err != nil {
		return err
	}
	found = slices.DeleteFunc(found, func(segment *remote.Segment) bool { return !wanted(segment) })
	const recordsPerSegment = 2
	for chunk := range slices.Chunk(found, catalog.MaxRecords/recordsPerSegment) {
		var records []remote.Record
		for _, segment := range chunk {
			finished := remote.Updated(segment, remote.CopyFinished, s.brokerID, time.Now().UnixMilli())
			records = append(records, remote.Added(segment), finished)
		}
		if err := s.catalog.Write(ctx, records...); err != nil {
			return err
		}
	}
	if len(found) > 0 {
		s.logger.Info("added segments from the store to "+remoteconfig.MetadataTopicName,
			"partition", p.TopicPartition.String(), "segments", len(found))
	}
	return nil
}

// stateAfter finds the remote segment that contains the given offset and epoch. It returns the offset after that segment, and
// the segment's leader epochs and producer snapshot. With these, a follower can begin its log after that segment.
func (s *segmentStore) stateAfter(
	ctx context.Context, p remote.Partition, epoch int32, offset int64,
) (next int64, epochs, snapshot []byte, err error) {
	table, err := s.catalog.Sync(ctx, p)
	if err != nil {
		return 0, nil, nil, err
	}
	segment := table.Lookup(epoch, offset)
	if segment == nil {
		return 0, nil, nil, fmt.Errorf("%s does not list it", remoteconfig.MetadataTopicName) // "it" is the record at offset
	}
	files, err := s.readIndexes(ctx, segment, objects.Epochs, objects.Snapshot)
	if err != nil {
		return 0, nil, nil, err
	}
	return segment.End + 1, files[0], files[1], nil
}

// readIndexes downloads one file of a segment for each kind.
func (s *segmentStore) readIndexes(ctx context.Context, segment *remote.Segment, kinds ...objects.IndexKind) ([][]byte, error) {
	manifest, err := s.objects.Manifest(ctx, segment)
	if err != nil {
		return nil, err
	}
	files := make([][]byte, len(kinds))
	for i, kind := range kinds {
		files[i], err = s.objects.ReadIndex(ctx, segment, manifest, kind)
		if err != nil {
			return nil, err
		}
	}
	return files, nil
}
