package commitlog

import (
	"bytes"
	"math"
	"slices"

	"github.com/gracchus-mq/gracchus/storage/journal"
	"github.com/gracchus-mq/gracchus/storage/vfs"
)

// replay appends the batches from the journal that a crash has taken from a log. It never changes what the log has.
//
// Kafka may have used the log since the crash, and so may a release without a journal. So the entries count only if they continue
// the log's own history.
type replay struct {
	log      *Log
	contents *journal.Contents
	entries  []journal.Entry
}

// reach returns the end that a replay gives a log which ends at offset.
func (r replay) reach(offset int64) int64 {
	for _, e := range r.entries {
		if e.From <= offset {
			offset = max(offset, e.To)
		}
	}
	return offset
}

// syncedBelow returns an offset below which the log's own files were durable. All records below committed were durable, in these files
// or in the journal.
func (r replay) syncedBelow(committed int64) int64 {
	if len(r.entries) == 0 {
		return committed
	}
	return min(committed, r.entries[0].From)
}

// run replays the entries. A range of offsets without an entry ends it. The append of that range went around the journal, and was not
// synced. So nothing from there on was acknowledged.
func (r replay) run() error {
	l := r.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.reach(l.EndOffset()) == l.EndOffset() {
		return nil
	}
	// The entry with the log's last record comes along, for the comparison.
	first := slices.IndexFunc(r.entries, func(e journal.Entry) bool { return e.To >= l.EndOffset() })
	var buffer []byte
	var previous []byte // the journal's last batch below the log's end
	isCompared := false
	for _, e := range r.entries[first:] {
		if e.From > l.EndOffset() {
			return nil
		}
		var err error
		if buffer, err = r.contents.Batches(e, buffer); err != nil {
			return err
		}
		last, missing := splitBelow(buffer, l.EndOffset())
		if last != nil {
			previous = slices.Clone(last)
		}
		span, err := checkBatches(missing, math.MaxInt32)
		if err != nil {
			return err
		}
		if span.bytes == 0 {
			continue
		}
		if !isCompared {
			if continues, err := r.continuesLog(previous, span); !continues {
				return err
			}
			isCompared = true
		}
		if _, err := l.appender.write(missing, span, l.WithPriority(RemoteMetadata)); err != nil { // the highest priority
			return err
		}
	}
	return nil
}

// splitBelow returns the last batch that lies below offset, or nil, and all later batches.
func splitBelow(batches []byte, offset int64) (last, rest []byte) {
	for len(batches) > 0 {
		h, b, next, err := splitBatch(batches)
		if err != nil || h.last >= offset {
			break
		}
		last = b
		batches = next
	}
	return last, batches
}

// continuesLog reports whether the batches of span follow the log's last batch. previous is the batch before them in the journal, or nil.
func (r replay) continuesLog(previous []byte, span batchRange) (bool, error) {
	l := r.log
	end := l.EndOffset()
	hasLaterEpoch := span.firstEpoch >= 0 && l.Metadata.EpochAt(end-1) > span.firstEpoch
	continues := span.first >= end && !hasLaterEpoch
	// Compaction may have changed the batches of earlier segments.
	if s := l.segments.active(); continues && previous != nil && s.size.Load() > 0 {
		var err error
		if continues, err = s.endsWith(previous); err != nil {
			return false, err
		}
	}
	if !continues {
		l.status.logger().Warn("the journal is not replayed for this log, because another broker has written to the log since", "end", end)
	}
	return continues, nil
}

func (s *segment) endsWith(batch []byte) (bool, error) {
	position := s.size.Load() - int64(len(batch))
	if position < 0 {
		return false, nil
	}
	own := make([]byte, len(batch))
	err := s.file.with(func(file vfs.File) error { return readFull(file, own, position) })
	return bytes.Equal(own, batch), err
}
