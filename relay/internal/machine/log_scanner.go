package machine

import (
	"context"
	"slices"

	"github.com/gracchus-mq/gracchus/protocol/record"
)

// This file reads the log for a new leader that loads the state.

// scanner reads ranges of the log with one buffer.
type scanner struct {
	log  Log
	buf  []byte
	gaps []span // the gaps that the method each has come across
	// hasSkipped means that it has come across damaged batches that an operator has skipped.
	hasSkipped bool
}

// loadChunkBytes is about how much of the log is read at a time.
const loadChunkBytes = 1 << 20

// allocate returns s.buf, emptied and with room for size bytes. Log.Read calls it to get its buffer.
func (s *scanner) allocate(size int) []byte { return slices.Grow(s.buf[:0], size) }

// each passes every batch of the offsets [from, end) to the function use.
func (s *scanner) each(ctx context.Context, from, end int64, use func(record.Batch) error) (err error) {
	for from < end {
		if err := ctx.Err(); err != nil {
			return err
		}
		if s.buf, err = s.log.Read(s.allocate, from, end, loadChunkBytes); err != nil {
			return err
		}
		err = eachBatch(s.buf, from, func(b record.Batch) error {
			from = record.EntryEnd(b)
			if isGap(b) {
				s.gaps = append(s.gaps, span{base: b.BaseOffset(), end: from, bytes: len(b)})
			}
			s.hasSkipped = s.hasSkipped || checkNotSkipped(b) != nil
			return use(b)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func isGap(b record.Batch) bool { return b.Magic() == 2 && b.IsGap() }

// lastCheckpoint returns the offset of the last complete checkpoint. Every control batch with state names that offset, so
// lastCheckpoint looks for the last such batch. It searches backwards, and doubles the range each time.
func (s *scanner) lastCheckpoint(ctx context.Context, offsets Offsets) (checkpoint int64, found bool, err error) {
	end := offsets.End
	width := int64(16) // the number of offsets to search next; the last control batch is usually near the end
	for end > offsets.Start && !found {
		from := max(end-width, offsets.Start)
		first := from // becomes the base offset of the batch that contains from
		err := s.each(ctx, from, end, func(b record.Batch) error {
			first = min(first, b.BaseOffset())
			c, ok, err := parseControl(b)
			if ok {
				checkpoint = c.checkpoint
				found = true
			}
			return err
		})
		if err != nil {
			return 0, false, err
		}
		end = first
		width *= 2
	}
	return checkpoint, found, nil
}
