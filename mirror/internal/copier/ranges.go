package copier

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/gracchus-mq/gracchus/internal/sys/async"
	"github.com/gracchus-mq/gracchus/mirror/internal/source"
	"github.com/gracchus-mq/gracchus/protocol/record"
)

// This file plans and appends the ranges of a partition while its fetcher reads ahead (read_ahead.go). A "range" is one fetch. It
// begins at an estimated offset (density.go), and should reach a little into the next range. If it ends too early, further fetches
// fill the "hole".
//
// Ranges are appended in the order of their offsets, and the log takes from each connection only what it would take after a
// reconnect: the range must repeat the last batch here, and that batch is compared. Only the connection that has brought the last
// batch may go on without that. So a wrong estimate costs time, but can neither skip a record nor mix two histories.

// turn is the state of reading ahead in one partition.
type turn struct {
	partition *Partition
	beganAt   time.Time
	isEnding  bool // no further range begins, except for a hole
	density   density

	ranges     []*rangeFetch // under way or done, by offset
	nextOffset int64         // where the range after them begins
	lastConn   *source.Conn  // the connection that has brought or confirmed the last batch here; nil for that of the session
	holeFills  int           // the fetches so far for the hole in front of ranges
	appendedAt time.Time     // of the last range
	appendErr  error
}

func newTurn(p *Partition, d density) *turn {
	now := time.Now()
	return &turn{partition: p, density: d, beganAt: now, appendedAt: now}
}

// firstOffset returns the highest offset at which a range of this connection continues the log here.
func (t *turn) firstOffset(conn *source.Conn) int64 {
	if conn == t.lastConn {
		// A source reads from one segment only. So a fetch that repeats the last batch of a segment would get no further.
		return t.partition.fetchOffset
	}
	return t.partition.fetchOffset - 1
}

// continueTurn appends the ranges that are next and done, and begins new ones. It ends the turn when no range is left.
func (f *fetcher) continueTurn(ctx context.Context) error {
	t := f.ahead.turn
	p := t.partition
	if err := p.checkSourceMetadata(); err != nil {
		return err
	}
	if time.Since(t.appendedAt) > longestTurn { // for example, the followers here hang; other partitions may need the connections
		return errors.New("no range could be appended for a long time")
	}
	f.beginRanges()
	for range extraConnections { // not more, because the session must get its fetches too
		if len(t.ranges) == 0 || !async.IsClosed(t.ranges[0].done) || p.awaitsFollowers() {
			break
		}
		if err := f.takeRange(ctx); err != nil {
			return err
		}
		if err := f.fillHole(); err != nil {
			return err
		}
		f.beginRanges()
	}
	if len(t.ranges) == 0 {
		f.endTurn()
	}
	return nil
}

// rangeBytes returns the size of the next range. It returns 0 while the rate limit of mirrors is exceeded.
func (f *fetcher) rangeBytes(memory int64) int64 {
	bytes, _ := f.copier.Rate.Next(time.Now(), minFetchBytes, min(memory, f.sizes.total, f.sizes.partition))
	return bytes
}

// beginRanges gives each free connection a range, unless the turn should end.
func (f *fetcher) beginRanges() {
	a := &f.ahead
	t := a.turn
	if a.isHeld() || f.copier.isOvercommitted() || time.Since(t.beganAt) > longestTurn {
		t.isEnding = true
	}
	if t.isEnding {
		return
	}
	for conn := a.conns.free(t.lastConn); conn != nil; conn = a.conns.free(t.lastConn) {
		bytes := f.rangeBytes(a.conns.rangeMemory)
		if bytes == 0 { // the ranges must not take all that the rate limit allows, and leave nothing to the sessions
			t.isEnding = true
			return
		}
		offset := t.firstOffset(conn)
		if len(t.ranges) > 0 {
			offset = max(offset, t.nextOffset)
		}
		offsets := t.density.offsetsIn(bytes)
		if offsets == 0 || t.partition.sourceEnd-offset <= offsets/2 { // the session fetches the rest
			return
		}
		t.ranges = append(t.ranges, f.beginRange(conn, offset, bytes))
		t.nextOffset = offset + offsets
	}
}

// maxHoleFills is how many fetches a hole may take. They come one after the other, and wait neither for the rate limit nor for the
// end of the turn. A hole can be as large as the backlog, if the estimate is from a compacted part of the log.
const maxHoleFills = extraConnections

// fillHole begins a range in front of the others, if the next one does not continue the log. A connection must be free.
func (f *fetcher) fillHole() error {
	t := f.ahead.turn
	if len(t.ranges) == 0 {
		return nil
	}
	next := t.ranges[0]
	if next.offset <= t.firstOffset(next.conn) {
		t.holeFills = 0
		return nil
	}
	if t.holeFills == maxHoleFills {
		return errors.New("the offsets of the source take far more bytes than estimated")
	}
	t.holeFills++
	conn := f.ahead.conns.free(t.lastConn)
	offset := t.firstOffset(conn)
	bytes := t.density.bytesFor(next.offset-offset, min(next.bytes, f.sizes.total))
	t.ranges = slices.Insert(t.ranges, 0, f.beginRange(conn, offset, bytes))
	return nil
}

// beginRange counts a range for the rate limit before it has come. So the ranges that are under way, or never appended, count too.
func (f *fetcher) beginRange(conn *source.Conn, offset, bytes int64) *rangeFetch {
	f.copier.Rate.Record(int(bytes), time.Now())
	return f.ahead.conns.fetch(conn, f.ahead.turn.partition, offset, bytes)
}

// takeRange appends the first range, which must be done, and frees its connection.
func (f *fetcher) takeRange(ctx context.Context) error {
	a := &f.ahead
	t := a.turn
	r := t.ranges[0]
	t.ranges = t.ranges[1:]
	defer a.conns.release(r)
	if r.throttle > 0 {
		f.pauseReadAhead(errThrottled)
		f.activity.begin(awaitsQuota)
		if err := async.Sleep(ctx, r.throttle); err != nil {
			return err
		}
	}
	if r.err != nil {
		return r.err
	}
	if d, ok := densityOf(r.part.RecordBatches); ok {
		t.density = d
	}
	received := int64(len(r.part.RecordBatches))
	f.sizes.addReceived(time.Now(), received)
	if r.throttle == 0 {
		f.sizes.onSuccess(time.Now(), received, r.took)
	}
	bytes, err := f.appendRange(ctx, r)
	if err != nil {
		return err
	}
	a.trial.addRange(bytes, time.Since(t.appendedAt))
	t.appendedAt = time.Now()
	f.judgeTrial()
	return nil
}

// appendRange appends the batches of a range that the log lacks, and returns their size.
func (f *fetcher) appendRange(ctx context.Context, r *rangeFetch) (bytes int64, _ error) {
	t := f.ahead.turn
	p := t.partition
	log, err := p.leadership.Log()
	if err != nil {
		return 0, err
	}
	part := &responsePart{
		FetchResponseTopicPartition: r.part,
		partition:                   p,
		log:                         log,
		requestedOffset:             t.firstOffset(r.conn),
		logEndBefore:                p.fetchOffset,
	}
	if r.offset > part.requestedOffset { // fillHole prevents this, but the log would take the hole for a gap of compaction
		return 0, errors.New("a range does not continue the log")
	}
	// Cut the response down to that of a fetch at the offset which this connection needs.
	part.RecordBatches = batchesFrom(part.RecordBatches, part.requestedOffset)
	if len(part.RecordBatches) == 0 && r.offset < part.requestedOffset { // earlier ranges have covered this one
		return 0, nil
	}
	if part.requestedOffset < part.logEndBefore {
		if err := p.expectLastBatch(); err != nil {
			return 0, err
		}
	}
	if part.HighWatermark < 0 { // the source does not know it
		part.HighWatermark = p.sourceEnd
	}
	f.activity.begin(awaitsAppend)
	t.appendErr = f.appendPart(ctx, part, func(bytes int) { f.giveWay(ctx, bytes) })
	if t.appendErr != nil {
		p.appendFailed = true
		return 0, t.appendErr
	}
	if !part.hasAdvanced() {
		return 0, errors.New("the source has sent no batch that continues the log")
	}
	t.lastConn = r.conn
	f.markServed(p)
	// A range may be older than the one before it, and older than the session's last fetch. So it cannot lower the source's end,
	// and cannot show that the partition has caught up.
	p.sourceEnd = max(p.sourceEnd, part.HighWatermark)
	part.HighWatermark = p.sourceEnd
	p.progress.recordFetch(part, p.fetchOffset, nil)
	return int64(len(part.RecordBatches)), nil
}

// batchesFrom returns the records from the batch that a fetch at this offset would begin with. It returns nil if that batch is
// missing or cut off.
func batchesFrom(records []byte, offset int64) []byte {
	for {
		b, rest, err := record.NextEntry(records)
		switch {
		case errors.Is(err, record.ErrTruncated):
			return nil
		case err != nil || record.EntryEnd(b) > offset: // the append reports a damaged batch
			return records
		}
		records = rest
	}
}
