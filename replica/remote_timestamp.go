package replica

import (
	"context"
	"errors"
)

// offsetForTimestamp finds the first record at or after a timestamp. Tiered storage has the older records, so it must be searched
// before the local log, which is searched below upTo. Each round begins by calling localOffsetForTimestamp, which returns
// ErrDownloading as long as tiered storage has unsearched records. Local retention can add such records at any time.
func (t TieredLog) offsetForTimestamp(ctx context.Context, timestamp, upTo int64) (found ListedOffset, err error) {
	reader := t.partition.shared.remoteReader
	from := int64(0) // the offsets below it have been searched in vain
	for {
		found, err = t.localOffsetForTimestamp(timestamp, from, upTo)
		mustSearchRemote := errors.Is(err, ErrDownloading) // some records that have not been searched are only in tiered storage
		if !mustSearchRemote {
			return found, err
		}
		if reader == nil {
			return found, errTieringOff
		}
		log := t.remoteLog()
		from = max(from, t.log.StartOffset())
		found, err = reader.OffsetForTimestamp(ctx, log, timestamp, from)
		switch {
		case err != nil && ctx.Err() != nil:
			return found, ctx.Err()
		case err != nil:
			return found, notLoaded(err)
		case found.Offset >= 0: // tiered storage has such a record
			return found, nil
		}
		from = log.LocalStart
	}
}

// localOffsetForTimestamp searches the local log. If tiered storage must be searched first, it starts no download, but returns
// ErrDownloading. Partition.ListOffsets passes that error on, to tell its caller that the search needs one.
func (t TieredLog) localOffsetForTimestamp(timestamp, from, upTo int64) (found ListedOffset, err error) {
	remoteUnsearched := func() bool { return t.log.LocalStartOffset() > max(from, t.log.StartOffset()) }
	if remoteUnsearched() {
		return found, ErrDownloading
	}
	found.Offset, found.Timestamp, found.LeaderEpoch, err = t.log.Reader.OffsetForTimestamp(timestamp, upTo)
	if remoteUnsearched() { // local retention has deleted a segment meanwhile
		return found, ErrDownloading
	}
	return found, err
}
