package copier

import (
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/record"
	"github.com/gracchus-mq/gracchus/protocol/report/mirrorstatus"
)

// run is a sequence of whole batches that are appended together.
type run struct {
	batches   []byte
	gaps      bool  // compaction has removed records before them or among them
	timestamp int64 // the highest timestamp of the last batch, or 0
	end       int64 // the offset after the last batch
}

// runLimits say which batches a run may have.
type runLimits struct {
	from, to int64 // our log end offset, and the source's high watermark
	epoch    int32 // the highest leader epoch that a batch may have
	bytes    int   // the largest size of the run; a run of one batch may exceed it
}

// allow reports whether a batch is within the limits, and begins at minBase or later.
func (l runLimits) allow(b record.Batch, minBase int64) bool {
	base := b.BaseOffset()
	end := record.EntryEnd(b)
	offsetsFit := minBase <= base && base < end && end <= l.to
	return offsetsFit && (b.Magic() < 2 || b.LeaderEpoch() <= l.epoch) // formats 0 and 1 have no leader epoch
}

// nextRun takes batches from the front of records, as many as can be appended together. It returns an error if the first one is
// damaged. It checks offsets and epochs itself, because the checksums that the log verifies cover neither.
func nextRun(records []byte, l runLimits) (run, error) {
	r := run{end: l.from}
	for r.end < l.to {
		size := len(r.batches)
		b, _, err := record.NextEntry(records[size:])
		if err == nil && !l.allow(b, r.end) {
			err = errors.New("its offsets or its leader epoch do not fit the log")
		}
		isFirst := size == 0
		switch {
		case errors.Is(err, record.ErrTruncated): // records has no further whole batch
			return r, nil
		case err != nil && isFirst:
			return r, damagedAt(r.end, err)
		case err != nil: // append the good batches first; the next run begins with this batch, and reports the error
			return r, nil
		case !isFirst && size+len(b) > l.bytes: // the run is full
			return r, nil
		case !isFirst && isGap(b): // a batch that stands for lost offsets is left to Partition.skipGap
			return r, nil
		}
		r.gaps = r.gaps || b.BaseOffset() > r.end // whole batches are missing before b
		if b.Magic() >= 2 {
			r.gaps = r.gaps || lacksRecords(b)
			r.timestamp = b.MaxTimestamp()
		}
		r.batches = records[:size+len(b)]
		r.end = record.EntryEnd(b)
	}
	return r, nil
}

// damagedAt returns an error that stops the copy of the partition, and tells the operator what to do.
func damagedAt(offset int64, err error) error {
	return source.Stop(mirrorstatus.Damaged, "the source's batch at offset %d is damaged (%s); let another replica lead there, "+
		"or trim the topic there to the offset of the next batch, which deletes all earlier records in both clusters",
		offset, strings.TrimSuffix(err.Error(), ": "+kerr.CorruptMessage.Error()))
}
