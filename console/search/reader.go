package search

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gracchus-mq/gracchus/admin/records"
)

// reader reads the messages of one partition, from older to newer ones or backward. The caller first calls seek. It then calls fill,
// which appends the next messages that match the filter to r.ready, and take, which removes them one by one. The messages are shortened
// to what a row of a list shows (previewSelection).
type reader struct {
	partition int32
	// read reads a part of the log from an offset on, see [records.Topic.Fetch]. fetchLogStart returns the first offset of
	// the log.
	read          func(ctx context.Context, from int64, maxBytes int32) (records.Chunk, error)
	fetchLogStart func(context.Context) (int64, error)

	back     bool // it reads from newer to older messages
	filter   *filter
	decoder  Decoder // may be nil
	maxReady int     // the most messages to keep in ready

	low, high    int64 // the first offset of the log, and the offset after the last one
	readPosition int64 // the position from which fill goes on

	ready   []Message // the messages that were read and not taken yet
	takenTo int64     // the position just past the last message that take has returned

	fetchBytes    int64 // the size of the next Fetch request
	windowOffsets int64 // when reading backward, the number of offsets to read next
}

// These are the sizes of Fetch requests in bytes. Whole batches can be larger.
const (
	firstBytes  = 64 << 10 // the first request of a forward read; later ones grow up to one of the two limits
	browseBytes = 1 << 20  // the limit without a filter
	searchBytes = 2 << 20  // the limit with a filter
)

// maxBytes returns the largest size of a Fetch request.
func (r *reader) maxBytes() int64 {
	if r.filter.none() {
		return browseBytes
	}
	return searchBytes
}

// seek moves the reader to a position, or to the nearest end of the log.
func (r *reader) seek(position int64) {
	r.readPosition = min(max(position, r.low), r.high)
	r.takenTo = r.readPosition
	r.fetchBytes = firstBytes
	r.windowOffsets = 1
	if r.back {
		r.fetchBytes = 1 // the first window needs only one batch, and a broker sends a whole batch even for 1 byte
	}
}

// ended reports whether there is nothing more to read. r.ready can still have messages.
func (r *reader) ended() bool {
	if r.back {
		return r.readPosition <= r.low
	}
	return r.readPosition >= r.high
}

// stopForward makes a forward reader treat the log as ending at r.readPosition.
func (r *reader) stopForward() { r.high = r.readPosition }

// position returns the position at which another reader would continue after the messages that were taken.
func (r *reader) position() int64 {
	if len(r.ready) == 0 {
		return r.readPosition
	}
	return r.takenTo
}

// offsetsLeft returns the number of offsets that remain after r.position, in the direction of reading.
func (r *reader) offsetsLeft() int64 {
	if r.back {
		return max(r.position()-r.low, 0)
	}
	return max(r.high-r.position(), 0)
}

// take removes and returns the first message of ready, which must not be empty.
func (r *reader) take() Message {
	m := r.ready[0]
	r.ready = r.ready[1:]
	r.takenTo = m.Offset
	if !r.back {
		r.takenTo++
	}
	return m
}

// fill reads the next part of the log, advances r.readPosition, and adds the matching messages to r.ready. There may be none.
func (r *reader) fill(ctx context.Context) error {
	if r.back {
		return r.fillBack(ctx)
	}
	return r.fillForward(ctx)
}

func (r *reader) fillForward(ctx context.Context) error {
	c, err := r.fetch(ctx, r.readPosition)
	if err != nil {
		return err
	}
	const fetchGrowth = 4 // requests begin small and grow, so that a short read fetches little
	r.fetchBytes = min(fetchGrowth*r.fetchBytes, r.maxBytes())
	if len(c.Batches) == 0 { // the log has nothing more, so end the read
		r.readPosition = r.high
		return nil
	}
	r.readPosition, err = c.Walk(max(r.readPosition, r.low), r.high, func(one *records.Record) bool {
		if m := newRaw(one, r.decoder); r.filter.matches(m) {
			r.ready = append(r.ready, m.message(&previewSelection))
		}
		return len(r.ready) < r.maxReady && ctx.Err() == nil
	})
	return err
}

// fetch reads from an offset on. If retention has deleted that offset meanwhile, fetch sets r.low to the new start of the log, and
// reads from there.
func (r *reader) fetch(ctx context.Context, from int64) (records.Chunk, error) {
	c, err := r.read(ctx, from, int32(r.fetchBytes))
	if !errors.Is(err, kerr.OffsetOutOfRange) {
		return c, err
	}
	low, startErr := r.fetchLogStart(ctx)
	deletedByRetention := startErr == nil && low > from
	if !deletedByRetention {
		return c, err // the original OffsetOutOfRange
	}
	r.low = low
	r.high = max(r.high, low)
	return r.read(ctx, r.low, int32(r.fetchBytes))
}
