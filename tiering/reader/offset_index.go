package reader

import (
	"context"
	"sort"

	"github.com/gracchus-mq/gracchus/protocol/wire"
	"github.com/gracchus-mq/gracchus/storage/remote"
	"github.com/gracchus-mq/gracchus/storage/remote/objects"
)

const (
	// indexInterval is the least distance, in bytes of the segment, between the cached entries of an offset index.
	indexInterval = 32 << 10
	// The sizes of the entries of Kafka's indexes.
	offsetEntrySize, timeEntrySize = 8, 12
)

// offsetIndex has some entries of a segment's offset index. They may be wrong, because nothing has checked them against the
// segment.
type offsetIndex []offsetEntry

// offsetEntry says that the batch at position ends at or below offset. offset is relative to the segment's start.
type offsetEntry struct{ offset, position int32 }

// offsetEntries returns the offset index of a remote segment, from the cache if possible.
func (x *indexes) offsetEntries(ctx context.Context, s *remote.Segment) (entries offsetIndex, err error) {
	key := indexKey{s.ID, offsetsPart}
	if cached, ok := x.get(key).(offsetIndex); ok {
		return cached, nil
	}
	err = x.read(ctx, s, objects.OffsetIndex, func(index []byte) error {
		entries = parseOffsetIndex(index, s.Size)
		x.put(key, entries, int64(cap(entries))*offsetEntrySize)
		return nil
	})
	return entries, err
}

// parseOffsetIndex thins out an offset index: it keeps entries that are at least indexInterval apart. It skips entries that
// do not ascend, or that point beyond the segment.
func parseOffsetIndex(index []byte, segmentSize int32) (entries offsetIndex) {
	var last offsetEntry
	for ; len(index) >= offsetEntrySize; index = index[offsetEntrySize:] {
		e := offsetEntry{wire.Int32(index), wire.Int32(index[4:])}
		farEnough := int64(e.position)-int64(last.position) >= indexInterval
		if e.offset > last.offset && farEnough && e.position < segmentSize {
			entries = append(entries, e)
			last = e
		}
	}
	return entries
}

// positionBelow returns the position of a batch that ends below a relative offset, or 0. A read begins with such an
// earlier batch on purpose. The index may be wrong, so checker.checkHeader verifies that this batch ends below the offset.
// That proves that the download has skipped no wanted record.
func (x offsetIndex) positionBelow(offset int64) int64 {
	if i := sort.Search(len(x), func(i int) bool { return int64(x[i].offset) >= offset }); i > 0 {
		return int64(x[i-1].position)
	}
	return 0
}
